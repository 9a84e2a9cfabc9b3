//! Finds the pods of the proxy, the ingress and DNS on this node, and takes their counts.

use std::io;

use futures::future::join_all;
use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_metrics::count_socket;
use xebec_model::object::metadata::LABELS;
use xebec_model::pod;
use xebec_runtime::{Runtime, Sandbox};
use xebec_traffic::{ServerCounts, SystemServer};

use crate::container_run::is_running;

pub(super) struct RunningServer {
    pub(super) kind: SystemServer,
    sandbox_uid: String,
    /// The user that it runs as.
    user: u32,
}

pub(super) fn find(sandboxes: &[Sandbox], pods: &Cache) -> Vec<RunningServer> {
    let running = sandboxes.iter().filter(|sandbox| {
        sandbox.namespace == "kube-system" && sandbox.alive && sandbox.containers.iter().any(is_running)
    });
    let servers = running.filter_map(|sandbox| {
        let pod = pods.get(&sandbox.namespace, &sandbox.name)?;
        let user = pod::spec::security_context::RUN_AS_USER.get(&pod).try_into().ok()?;
        Some(RunningServer { kind: server_kind(&pod)?, sandbox_uid: sandbox.pod_uid.clone(), user })
    });
    servers.collect()
}

/// Returns an answer for each server, in their order.
pub(super) async fn take_counts(
    servers: &[RunningServer],
    runtime: &dyn Runtime,
) -> Vec<io::Result<ServerCounts>> {
    let answers = servers.iter().map(|server| async {
        let socket = runtime.open_unix_socket(&server.sandbox_uid).await?;
        count_socket::take(socket, server.user).await
    });
    join_all(answers).await
}

fn server_kind(pod: &Object) -> Option<SystemServer> {
    match LABELS.get(pod).text("k8s-app") {
        "kube-proxy" => Some(SystemServer::Proxy),
        "ingress" => Some(SystemServer::Ingress),
        "kube-dns" => Some(SystemServer::Dns),
        _ => None,
    }
}
