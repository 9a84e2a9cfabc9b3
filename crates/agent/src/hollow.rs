//! A hollow node: the agent on a runtime that runs nothing, so that one machine can hold a large cluster.
//!
//! It joins, keeps its session, reports itself and runs its pods as any agent does. It leaves out what belongs
//! to a host: the pod network, the metrics port and the drain at shutdown.

use std::sync::Arc;

use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use xebec_runtime::Runtime;

use crate::clock::Clock;
use crate::config::AgentConfig;
use crate::error::AgentError;
use crate::join;
use crate::join::masters::connect;
use crate::join::pki::NodePki;
use crate::metrics::NodeMetrics;
use crate::node::host_resources::{HostMonitor, HostResources};
use crate::run::{PodTasks, node_reporter, node_service, spawn_pod_tasks, until_stopped, watch_services};
use crate::session::MasterSession;
use crate::session::csi_relay::CsiRelayService;
use crate::session::stats_service::StatsService;
use crate::session::tunnel::TunnelServer;

/// Runs a hollow node until `stop` is canceled.
///
/// # Errors
/// The node cannot use its data folder or join the cluster.
pub async fn run_hollow(
    config: AgentConfig,
    runtime: Arc<dyn Runtime>,
    stop: CancellationToken,
) -> Result<(), AgentError> {
    let (clock, pki) = (Clock::wall(), NodePki::open(&config.data_dir)?);
    Box::pin(join::join(&config, &pki, clock.now())).await?;
    let (client, host) = (connect(&config, &pki)?, HostMonitor::new(HostResources::new));
    let PodTasks { mut tasks, health, .. } =
        spawn_pod_tasks(&config, &client, &runtime, &clock, &host, &watch_services(&client), &stop);
    tasks.spawn(until_stopped(&stop, node_reporter(&config, &client, &clock, &host, health, None).run()));
    let metrics = NodeMetrics { node_name: config.name.clone(), runtime: runtime.clone() };
    let node = node_service(&config, &runtime, &clock, &stop);
    let tunnels =
        TunnelServer { node, stats: StatsService { runtime, metrics }, csi: CsiRelayService(Arc::default()) };
    let [cluster_cidr, ca_certificate] = [(); 2].map(|()| watch::Sender::default());
    tasks.spawn(
        MasterSession { node_name: config.name, client, pki, tunnels, cluster_cidr, ca_certificate, stop }
            .run(),
    );
    while tasks.join_next().await.is_some() {}
    Ok(())
}
