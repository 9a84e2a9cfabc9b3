//! Reads the objects that an explanation may depend on. Kinds that the user may not read stay
//! unknown, which is not an error.

use anyhow::Result;
use futures::StreamExt as _;
use xebec_api::object::Object;
use xebec_api::pod::node_name;
use xebec_api::resource::Resource;
use xebec_api::resource_table;
use xebec_client::{ApiError, ListParams, Reason};
use xebec_rpc::v1::LogsRequest;

use crate::commands::logs::request_logs;
use xebec_why::{ClusterFacts, LogKey};

use crate::session::Session;

/// The limits for a container's log.
const LOG_LINES: u32 = 20;
const LOG_BYTES: usize = 8192;

/// Kinds that affect pods in the same namespace.
const OF_PODS: &[&str] = &["pods", "configmaps", "secrets", "persistentvolumeclaims"];
const OF_WORKLOADS: &[&str] =
    &["deployments.apps", "replicasets.apps", "daemonsets.apps", "statefulsets.apps"];
const OF_CRON_JOBS: &[&str] = &["jobs.batch"];
/// A pod may depend on a Service, which depends on other pods.
const OF_SERVICES: &[&str] = &["services", "endpointslices.discovery.k8s.io"];
const OF_INGRESSES: &[&str] = &["ingressclasses.networking.k8s.io"];
const OF_CONFIG: &[&str] =
    &["pods", "deployments.apps", "daemonsets.apps", "statefulsets.apps", "ingresses.networking.k8s.io"];

/// Reads everything that the explanation of an object may need.
pub(super) async fn add_related(session: &Session, object: &Object, facts: &mut ClusterFacts) -> Result<()> {
    let words: Vec<&[&str]> = match object.kind() {
        "Pod"
        | "Deployment"
        | "ReplicaSet"
        | "DaemonSet"
        | "StatefulSet"
        | "Job"
        | "Service"
        | "PodDisruptionBudget" => vec![OF_PODS, OF_WORKLOADS, OF_SERVICES],
        "CronJob" => vec![OF_PODS, OF_WORKLOADS, OF_SERVICES, OF_CRON_JOBS],
        "Ingress" => vec![OF_PODS, OF_WORKLOADS, OF_SERVICES, OF_INGRESSES],
        "ConfigMap" | "Secret" => vec![OF_CONFIG],
        "PersistentVolumeClaim" => vec![OF_PODS],
        "Node" => return add_node_objects(session, facts).await,
        "Namespace" if object.is_terminating() => {
            return add_namespace_content(session, object.name(), facts).await;
        }
        _ => Vec::new(),
    };
    let namespace = object.namespace();
    for word in words.into_iter().flatten() {
        // Read from all namespaces, since a Service that is missing here may exist in another one.
        let is_known = *word == "services" && add_kind(session, row(word)?, "", facts).await?;
        if !is_known {
            add_kind(session, row(word)?, namespace, facts).await?;
        }
    }
    add_kind(session, row("events")?, if namespace.is_empty() { "default" } else { namespace }, facts)
        .await?;
    if facts.objects("Pod").next().is_some() {
        add_kind(session, row("nodes")?, "", facts).await?;
    }
    let waits = |pod: &Object| node_name(pod).is_none();
    // The free capacity of a node depends on the pods of all namespaces.
    if facts.objects("Pod").any(waits) && !add_kind(session, row("pods")?, "", facts).await? {
        facts.remove_kind("Node");
    }
    Ok(())
}

/// For an object that does not exist: reads objects of the same kind, and objects that may refer to
/// it.
pub(super) async fn add_similar(
    session: &Session,
    of: &'static Resource,
    namespace: &str,
    facts: &mut ClusterFacts,
) -> Result<()> {
    add_kind(session, of, namespace, facts).await?;
    if matches!(of.kind, "ConfigMap" | "Secret") {
        for word in OF_CONFIG {
            add_kind(session, row(word)?, namespace, facts).await?;
        }
    }
    Ok(())
}

async fn add_node_objects(session: &Session, facts: &mut ClusterFacts) -> Result<()> {
    for (word, namespace) in [("pods", ""), ("nodes", ""), ("events", "default")] {
        add_kind(session, row(word)?, namespace, facts).await?;
    }
    Ok(())
}

async fn add_namespace_content(session: &Session, namespace: &str, facts: &mut ClusterFacts) -> Result<()> {
    for row in resource_table::all().iter().filter(|row| row.namespaced) {
        add_kind(session, row, namespace, facts).await?;
    }
    Ok(())
}

fn row(word: &str) -> Result<&'static Resource> {
    crate::selection::resource_arg::resolve_kind(word)
}

/// Reads all objects of a kind. Returns whether the user may read them.
async fn add_kind(
    session: &Session,
    row: &'static Resource,
    namespace: &str,
    facts: &mut ClusterFacts,
) -> Result<bool> {
    let namespace = if row.namespaced { namespace } else { "" };
    match session.client.list(row, namespace, &ListParams::default()).await {
        Ok(list) => {
            let known = list.items.into_iter().map(|object| with_kind(row, object));
            facts.set_objects(row.kind, known.collect());
            Ok(true)
        }
        // The user lacks permission, or the server does not know the kind.
        Err(error) if matches!(error.reason, Reason::Forbidden | Reason::NotFound) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Items of a list may lack `kind` and `apiVersion`.
fn with_kind(row: &Resource, mut object: Object) -> Object {
    if object.kind().is_empty() {
        object.set(&["kind"], row.kind);
        object.set(&["apiVersion"], row.api_version());
    }
    object
}

/// Reads the last lines of a container's log.
pub(super) async fn log_tail(session: &Session, of: &LogKey) -> Result<Vec<String>, ApiError> {
    let request = LogsRequest {
        namespace: of.namespace.clone(),
        pod: of.pod.clone(),
        pod_uid: of.uid.clone(),
        container: of.container.clone(),
        previous: of.previous,
        tail_lines: Some(LOG_LINES),
        ..LogsRequest::default()
    };
    let mut chunks = request_logs(session, &request).await?;
    let mut text = Vec::new();
    while let Some(chunk) = chunks.next().await {
        let chunk = chunk.map_err(|status| xebec_rpc::error::from_status(&status))?;
        text.extend_from_slice(&chunk.data);
        // Keep the end.
        text.drain(..text.len().saturating_sub(LOG_BYTES));
    }
    let lines = String::from_utf8_lossy(&text);
    Ok(lines.lines().map(str::trim).filter(|line| !line.is_empty()).map(printable).collect())
}

/// Removes control characters, which could change the terminal's state.
fn printable(line: &str) -> String {
    line.chars().filter(|c| !c.is_control()).collect()
}
