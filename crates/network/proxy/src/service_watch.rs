//! The proxy's main loop: compiles Services, EndpointSlices and Nodes into routes and applies these to
//! the engine.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::{BoxFuture, join_all};
use ipnet::IpNet;
use nix::sys::resource::{Resource, getrlimit};
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use xebec_apimachinery::ip::IpFamily;
use xebec_client::{Cache, CacheGroup, Client, InClusterError};
use xebec_metrics::count_socket;
use xebec_netlink::NetworkWatch;
use xebec_netlink::local_routes::stand_in_networks;
use xebec_service_routes::{NodeNetwork, ProxyNode, ServicePort, ipv6_edge};
use xebec_traffic::ServerCounts;

use crate::config::ProxyConfig;
use crate::engine::{Engine, EngineError, EngineState};
use crate::metrics::SyncMetrics;
use crate::route_source::RouteSource;
use crate::routes::Routes;
use crate::tenants::ConnectionShares;
use crate::{handover, host_networks, master_list};

/// How long to wait after the kernel refused a change.
const RETRY_DELAY: Duration = Duration::from_secs(1);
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

/// Serves this node's Services until `cancel`, then removes the proxy's state from the kernel. Returns
/// earlier if a successor has taken over.
///
/// # Errors
/// [`ProxyError`], if it cannot start or clean up. Unreachable masters are not an error: the proxy
/// serves its last known state, or waits for them if it has none.
pub fn run(config: ProxyConfig, cancel: CancellationToken) -> BoxFuture<'static, Result<(), ProxyError>> {
    Box::pin(run_proxy(config, cancel))
}

async fn run_proxy(config: ProxyConfig, cancel: CancellationToken) -> Result<(), ProxyError> {
    let client = config.api.connect()?;
    let group = CacheGroup::new(config.api.copy_folder());
    tokio::select! {
        outcome = watch_and_serve(client.clone(), &config, group, &cancel) => Ok(outcome?),
        never = master_list::follow(client) => match never {},
    }
}

/// Watches the cluster through `client`, and serves once the caches of `group` are synced.
pub(crate) async fn watch_and_serve(
    client: Client,
    config: &ProxyConfig,
    group: CacheGroup,
    cancel: &CancellationToken,
) -> Result<(), EngineError> {
    let mut source = RouteSource::start(&client, group);
    let tenants = source.tenants.clone();
    let result = tokio::select! {
        result = serve(&mut source, config, cancel) => result,
        never = tenants.follow_pods(client, &config.node_name) => match never {},
    };
    source.group.stop().await;
    result
}

async fn serve(
    source: &mut RouteSource,
    config: &ProxyConfig,
    cancel: &CancellationToken,
) -> Result<(), EngineError> {
    Engine::check_capabilities(IpFamily::of(config.service_cidr.primary().addr()))?;
    // Change nothing before the inputs are complete: the rules of an earlier proxy may still serve.
    if !source.group.synced(cancel).await {
        return Ok(());
    }
    let Some(mut inherited) = cancel.run_until_cancelled(handover::receive(handover::RETRY_INTERVAL)).await
    else {
        return Ok(());
    };
    let metrics = Arc::new(SyncMetrics::default());
    loop {
        let connections: usize = inherited.iter().map(|state| state.connections.len()).sum();
        let mut engines = start_engines(source, config, inherited).await?;
        tracing::info!(node = %config.node_name, connections, "serving Services");
        let metrics_server = metrics.clone().serve(config.pod_cidr, source.nodes.clone());
        let count_server = serve_counts(source, &engines);
        let stop = cancel.child_token();
        let successor = async {
            let _stop = stop.drop_guard_ref();
            cancel.run_until_cancelled(handover::wait_for_successor()).await
        };
        let (successor, ()) =
            tokio::join!(successor, follow_cluster(&mut engines, source, config, &metrics, &stop));
        let Some(successor) = successor else {
            return join_all(engines.into_iter().map(Engine::stop)).await.into_iter().collect();
        };
        // The successor needs their sockets.
        for server in [metrics_server, count_server] {
            server.abort();
            let _ = server.await;
        }
        let Some(kept) = spawn_blocking(|| hand_over(successor, engines)).await? else { return Ok(()) };
        inherited = kept;
    }
}

/// Hands the counts to the agent, until the handle is dropped.
fn serve_counts(source: &RouteSource, engines: &[Engine]) -> AbortOnDropHandle<()> {
    let counts = source.counts.clone();
    let services = source.services.clone();
    let announcers = Vec::from_iter(engines.iter().map(Engine::announced_addresses));
    count_socket::serve(move || ServerCounts {
        connections: counts.take(&services),
        announced_addresses: announcers.iter().flat_map(|held_addresses| held_addresses()).collect(),
        ..ServerCounts::default()
    })
}

async fn start_engines(
    source: &mut RouteSource,
    config: &ProxyConfig,
    mut inherited: Vec<EngineState>,
) -> Result<Vec<Engine>, EngineError> {
    let mut engines = Vec::new();
    let had_ipv6 = inherited.iter().any(|state| state.address.is_ipv6());
    let edge = if had_ipv6 || publishes_ipv6(source, config) { edge_networks(config) } else { None };
    let limit = connection_limit() / config.networks().chain(edge).count().max(1);
    for (services, pods) in config.networks().chain(edge) {
        let family = IpFamily::of(services.addr());
        let state = inherited.extract_if(.., |state| family.has(state.address.ip())).next();
        let shares = ConnectionShares::new(limit, source.tenants.clone());
        engines.push(match state {
            None => match Engine::start(services, pods, shares, source.counts.clone()).await {
                Err(error) if !engines.is_empty() => {
                    let family = family.name();
                    tracing::error!(%error, "serving no {family}: correct that, and delete this pod");
                    continue;
                }
                started => started?,
            },
            Some(state) => {
                let node = proxy_node(config, family, &own_addresses(), &source.nodes);
                let routes =
                    Routes::build(&Routes::default(), &compile(source, config, &node)).on_node(&node);
                Engine::resume(services, pods, shares, source.counts.clone(), state, routes).await?
            }
        });
    }
    Ok(engines)
}

/// The networks of Services and pods for an edge of IPv6, unless the cluster has that family. The edge has no
/// ClusterIPs, so it gets a network that is local anyway.
fn edge_networks(config: &ProxyConfig) -> Option<(IpNet, IpNet)> {
    let no_services = stand_in_networks(IpFamily::V6)[0];
    config.pod_cidr.range(IpFamily::V6).is_none().then(|| (no_services, config.pod_cidr.primary()))
}

fn publishes_ipv6(source: &RouteSource, config: &ProxyConfig) -> bool {
    source.nodes.get("", &config.node_name).is_some_and(|node| node.publishes_ipv6)
}

/// Starts or stops the edge when the node's setting changes. One that starts late gets only spare file descriptors.
async fn sync_edge(
    engines: &mut Vec<Engine>,
    source: &RouteSource,
    config: &ProxyConfig,
) -> Result<(), EngineError> {
    let Some((services, pods)) = edge_networks(config) else { return Ok(()) };
    match (engines.iter().position(Engine::is_edge), publishes_ipv6(source, config)) {
        (Some(position), false) => engines.remove(position).stop().await?,
        (None, true) => {
            let shares = ConnectionShares::new(connection_limit() / 8, source.tenants.clone());
            match Engine::start(services, pods, shares, source.counts.clone()).await {
                Ok(edge) => engines.push(edge),
                Err(error) => tracing::error!(%error, "cannot publish ports on IPv6"),
            }
        }
        _ => {}
    }
    Ok(())
}

fn compile(source: &mut RouteSource, config: &ProxyConfig, node: &ProxyNode) -> Vec<Arc<ServicePort>> {
    if config.pod_cidr.range(node.family).is_some() {
        return source.compile(node);
    }
    let ipv4_node = proxy_node(config, IpFamily::V4, &own_addresses(), &source.nodes);
    ipv6_edge::compile(&source.compile(&ipv4_node), node)
}

/// Returns the state of the engines if the successor has not taken it.
fn hand_over(successor: UnixStream, engines: Vec<Engine>) -> Option<Vec<EngineState>> {
    let states: Vec<EngineState> = engines.into_iter().map(Engine::pause).collect();
    let error = handover::send(successor, &states)
        .inspect(|()| tracing::info!("a successor has taken over"))
        .err()?;
    tracing::warn!(%error, "a successor did not take the connections; going on");
    Some(states)
}

async fn follow_cluster(
    engines: &mut Vec<Engine>,
    source: &mut RouteSource,
    config: &ProxyConfig,
    metrics: &SyncMetrics,
    stop: &CancellationToken,
) {
    let mut host = NetworkWatch::start();
    while !stop.is_cancelled() {
        if let Err(error) = apply_until_changed(engines, &mut host, source, config, metrics, stop).await {
            metrics.failures.inc();
            tracing::error!(%error, "cannot update the kernel's tables; retrying");
            stop.run_until_cancelled(sleep(RETRY_DELAY)).await;
        }
    }
}

/// Applies the current routes, then keeps the kernel's state intact until the cluster or the node's
/// addresses change, or `cancel` fires.
async fn apply_until_changed(
    engines: &mut Vec<Engine>,
    host: &mut NetworkWatch,
    source: &mut RouteSource,
    config: &ProxyConfig,
    metrics: &SyncMetrics,
    cancel: &CancellationToken,
) -> Result<(), EngineError> {
    let started = Instant::now();
    sync_edge(engines, source, config).await?;
    let addresses = own_addresses();
    for engine in &mut *engines {
        let node = proxy_node(config, engine.family(), &addresses, &source.nodes);
        engine.report_uses_to(&source.client, &config.node_name);
        engine.apply(&compile(source, config, &node), &node).await?;
    }
    metrics.record(started.elapsed());
    let mut changed = std::pin::pin!(source.group.changed(cancel));
    loop {
        tokio::select! {
            _ = &mut changed => return Ok(()),
            () = host.check_due() => {}
        }
        for engine in &mut *engines {
            engine.restore_kernel_state().await?;
        }
        if own_addresses() != addresses {
            return Ok(());
        }
    }
}

/// This node and the addresses of the hosts around it.
fn proxy_node(
    config: &ProxyConfig,
    family: IpFamily,
    own_addresses: &BTreeSet<IpAddr>,
    nodes: &Cache<NodeNetwork>,
) -> ProxyNode {
    let own = nodes.get("", &config.node_name).unwrap_or_default();
    ProxyNode {
        name: config.node_name.clone(),
        zone: own.zone.clone(),
        family,
        cluster_networks: config.pod_cidr.ranges().chain(config.service_cidr.ranges()).collect(),
        own_addresses: own_addresses.iter().copied().filter(|address| family.has(*address)).collect(),
        node_addresses: nodes
            .list()
            .iter()
            .flat_map(|node| node.addresses.iter().copied())
            .filter(|address| family.has(*address))
            .collect(),
        pod_range: own.pod_ranges.iter().copied().find(|range| family.has(range.addr())),
        host_ports: own.host_ports.iter().copied().filter(|route| family.has(route.host.ip())).collect(),
        host_resolver: own.host_resolver,
        ..ProxyNode::default()
    }
    .with_peers(nodes.list().iter().map(Arc::as_ref))
}

fn own_addresses() -> BTreeSet<IpAddr> {
    host_networks::own_addresses().unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot list the node's addresses: Services are not served on them");
        BTreeSet::new()
    })
}

/// How many connections fit into the limit on open files. A connection takes two file descriptors,
/// and there may be as many UDP flows, which take one each. A fifth of the files remains for pipes, held
/// handshakes and the sockets of UDP replies.
fn connection_limit() -> usize {
    let (files, _) = getrlimit(Resource::RLIMIT_NOFILE).unwrap_or((1024, 1024));
    usize::try_from(files.saturating_sub(RESERVED_FILES) / 15 * 4).unwrap_or(1 << 16).max(16)
}
