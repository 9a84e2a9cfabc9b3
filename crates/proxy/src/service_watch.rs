//! The proxy's main loop: watches Services, EndpointSlices and Nodes, compiles them into routes and
//! applies these to the engine.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::broadcast::{Receiver, error::RecvError};
use tokio_util::sync::CancellationToken;
use xebec_client::{Cache, Change, Client, InClusterError, Selection};
use xebec_dataplane::{ProxyNode, build_route_table, node_addresses};

use crate::config::Config;
use crate::engine::{Engine, EngineError};
use crate::host_networks;

/// How long to collect changes after the first one. They come in bursts, as in a rollout or when a
/// node dies.
const DEBOUNCE: Duration = Duration::from_millis(20);
/// How long to wait after the kernel refused a change.
const RETRY: Duration = Duration::from_secs(1);
/// How often to check the kernel's state, which other programs may change.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// File descriptors that are reserved for uses other than connections.
const RESERVED_FILES: u64 = 256;

/// Why the proxy cannot run.
#[derive(Debug, thiserror::Error)]
pub enum ProxyError {
    /// The ServiceAccount's files are unusable.
    #[error(transparent)]
    Api(#[from] InClusterError),
    /// The data path failed.
    #[error(transparent)]
    Engine(#[from] EngineError),
}

/// Serves this node's Services until `cancel`, then removes the proxy's state from the kernel.
///
/// # Errors
/// [`ProxyError`], if it cannot start or clean up. Unreachable masters are not an error: the proxy
/// waits for them at the start, and later serves its last known state.
pub async fn run(config: Config, cancel: CancellationToken) -> Result<(), ProxyError> {
    let client = config.api.connect()?;
    Ok(watch_and_serve(client, &config, &cancel).await?)
}

/// Watches the cluster through `client`, and serves once the first lists are complete.
pub(crate) async fn watch_and_serve(
    client: Client,
    config: &Config,
    cancel: &CancellationToken,
) -> Result<(), EngineError> {
    let (services, service_changes) = Cache::start(client.clone(), Selection::all(("", "services")));
    let selection = Selection::all(("discovery.k8s.io", "endpointslices"));
    let (slices, slice_changes) = Cache::start(client.clone(), selection);
    let selection = Selection::all(("", "nodes"));
    let (nodes, node_changes) = Cache::start_with(client, selection, |node| node_addresses(&node));
    // Change nothing before all lists are complete: the rules of an earlier proxy may still serve.
    let listed = async { services.synced().await && slices.synced().await && nodes.synced().await };
    let result = match cancel.run_until_cancelled(listed).await {
        Some(true) => {
            let changes = [service_changes, slice_changes];
            let watches =
                ClusterWatches { services: &services, slices: &slices, nodes: &nodes, changes, node_changes };
            serve(config, watches, cancel).await
        }
        _ => Ok(()),
    };
    services.stop().await;
    slices.stop().await;
    nodes.stop().await;
    result
}

/// The addresses of one Node.
type NodeAddresses = BTreeSet<Ipv4Addr>;

/// The watched state of the cluster.
struct ClusterWatches<'a> {
    services: &'a Arc<Cache>,
    slices: &'a Arc<Cache>,
    nodes: &'a Arc<Cache<NodeAddresses>>,
    changes: [Receiver<Change>; 2],
    node_changes: Receiver<Change<NodeAddresses>>,
}

async fn serve(
    config: &Config,
    mut watches: ClusterWatches<'_>,
    cancel: &CancellationToken,
) -> Result<(), EngineError> {
    let mut engine = Engine::start(config.service_cidr, config.pod_cidr, connection_limit()).await?;
    tracing::info!(node = %config.node_name, "serving Services");
    loop {
        // Changes before this point are in the lists that are read next.
        watches.changes.iter_mut().for_each(|changes| *changes = changes.resubscribe());
        watches.node_changes = watches.node_changes.resubscribe();
        let (services, slices) = (watches.services.list(), watches.slices.list());
        let node = watches.proxy_node(config);
        let ports = build_route_table(&services, &slices, &node);
        let mut outcome = engine.apply(&ports, &node.host_addresses()).await;
        loop {
            match cancel.run_until_cancelled(watches.next_step(&outcome)).await {
                None => return engine.stop().await,
                Some(NextStep::Apply) => break,
                Some(NextStep::CheckKernel) => outcome = engine.restore_kernel_state().await,
            }
        }
    }
}

/// What the loop does next.
enum NextStep {
    /// Apply the routes: the cluster changed, or the last attempt failed.
    Apply,
    /// Check the kernel's state: nothing changed for a while.
    CheckKernel,
}

impl ClusterWatches<'_> {
    /// This node and the addresses of the hosts around it.
    fn proxy_node(&self, config: &Config) -> ProxyNode {
        let own_addresses = host_networks::own_addresses().unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot list the node's addresses: Services are not served on them");
            BTreeSet::new()
        });
        ProxyNode {
            name: config.node_name.clone(),
            cluster_networks: vec![config.pod_cidr, config.service_cidr],
            own_addresses,
            node_addresses: self.nodes.list().iter().flat_map(|node| node.iter().copied()).collect(),
        }
    }

    /// Waits for the next step, given the outcome of the last attempt.
    async fn next_step(&mut self, outcome: &Result<(), EngineError>) -> NextStep {
        if let Err(error) = outcome {
            tracing::error!(%error, "cannot update the kernel's tables; retrying");
            tokio::time::sleep(RETRY).await;
        } else if tokio::time::timeout(CHECK_INTERVAL, self.changed()).await.is_err() {
            return NextStep::CheckKernel;
        }
        tokio::time::sleep(DEBOUNCE).await;
        NextStep::Apply
    }

    /// Waits until one of the caches changes.
    async fn changed(&mut self) {
        let [services, slices] = &mut self.changes;
        tokio::select! {
            () = wait_for_change(services) => {}
            () = wait_for_change(slices) => {}
            () = wait_for_change(&mut self.node_changes) => {}
        }
    }
}

/// Waits for a change. Never returns once the sender is closed.
async fn wait_for_change<T>(changes: &mut Receiver<Change<T>>) {
    if let Err(RecvError::Closed) = changes.recv().await {
        std::future::pending::<()>().await;
    }
}

/// How many connections fit into the limit on open files. A connection takes two file descriptors,
/// two more while it splices, and there may be as many UDP flows, which take one each.
fn connection_limit() -> usize {
    use nix::sys::resource::{Resource, getrlimit, setrlimit};
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE).unwrap_or((1024, 1024));
    let files = match setrlimit(Resource::RLIMIT_NOFILE, hard, hard) {
        Ok(()) => hard,
        Err(_) => soft,
    };
    usize::try_from(files.saturating_sub(RESERVED_FILES) / 5).unwrap_or(1 << 16).max(16)
}
