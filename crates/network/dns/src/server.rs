//! Runs the whole server. It answers queries as soon as the first lists are complete, and continues
//! when the masters are unreachable later.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use xebec_client::kubeconfig::KubeconfigError;
use xebec_client::{CacheGroup, Client, InClusterError};

use crate::config::{ApiAccess, DnsConfig};
use crate::forward::{Forwarder, ResolvConfWatch};
use crate::health::{self, HealthState};
use crate::metrics::METRICS_PORT;
use crate::resolver::{Resolver, Transport};
use crate::tcp;
use crate::udp::{PendingQuery, UdpServers};
use crate::zone_watch::ZoneWatcher;

/// The maximum number of UDP queries that wait for upstream responses.
const MAX_PENDING: usize = 512;

/// Why the server cannot run.
#[derive(Debug, thiserror::Error)]
pub enum DnsError {
    /// The ServiceAccount's files are unusable.
    #[error(transparent)]
    Api(#[from] InClusterError),
    /// The kubeconfig is unusable.
    #[error(transparent)]
    Kubeconfig(#[from] KubeconfigError),
    /// A port is not available.
    #[error("cannot listen on {address}: {source}")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The cause.
        #[source]
        source: io::Error,
    },
}

/// Serves until `stop`.
///
/// # Errors
/// [`DnsError`], if it cannot start. Unreachable masters are not an error: the server serves its last
/// known state, or waits for them if it has none.
pub fn run(
    config: DnsConfig,
    stop: CancellationToken,
) -> Pin<Box<dyn Future<Output = Result<(), DnsError>> + Send>> {
    Box::pin(async move { serve(connect(&config)?, config, stop).await })
}

/// Serves the cluster that `client` is connected to.
pub(crate) async fn serve(
    client: Client,
    config: DnsConfig,
    stop: CancellationToken,
) -> Result<(), DnsError> {
    let health = Arc::new(HealthState::default());
    let stop_requested = stop;
    let stop = CancellationToken::new();
    let draining = tokio::spawn(drain(stop_requested, stop.clone(), Arc::clone(&health), config.drain));
    let health_server = health::serve(config.health, Arc::clone(&health), stop.clone());
    let health_address = config.health;
    let mut health_task = tokio::spawn(health_server);
    let serving = serve_queries(&client, &config, &health, &stop);
    let outcome = tokio::select! {
        outcome = serving => outcome,
        ended = &mut health_task => match ended {
            Ok(Err(source)) => Err(DnsError::Listen { address: health_address, source }),
            _ => Ok(()),
        },
    };
    stop.cancel();
    draining.abort();
    outcome
}

/// On a stop request, reports not ready at once, and stops after the drain time.
async fn drain(
    stop_requested: CancellationToken,
    stop: CancellationToken,
    health: Arc<HealthState>,
    time: Duration,
) {
    stop_requested.cancelled().await;
    if health.ready.swap(false, Ordering::Relaxed) {
        tokio::time::sleep(time).await;
    }
    stop.cancel();
}

async fn serve_queries(
    client: &Client,
    config: &DnsConfig,
    health: &HealthState,
    stop: &CancellationToken,
) -> Result<(), DnsError> {
    let caches = match &config.api {
        ApiAccess::Pod(api) => CacheGroup::new(api.copy_folder()),
        ApiAccess::Kubeconfig(_) => CacheGroup::default(),
    };
    let mut watcher = ZoneWatcher::start(client, caches, config.zone.clone());
    let Some(table) = watcher.first_table(stop).await else { return Ok(()) };
    tracing::info!(address = %config.listen, "serving DNS");
    let resolver = Resolver::new(table, Forwarder::new(Vec::new()));
    let resolv_conf = ResolvConfWatch::start(config, &resolver.forwarder);
    watcher.publish(&resolver);

    let listen_error = |source| DnsError::Listen { address: config.listen, source };
    let (pending, pending_queries) = mpsc::channel(MAX_PENDING);
    let servers =
        UdpServers::start(config.listen, config.workers, &resolver, &pending).map_err(listen_error)?;
    let listener = tcp::listen(servers.address).await.map_err(listen_error)?;
    drop(pending);
    let metrics_address = (config.health.ip(), METRICS_PORT).into();
    let measured = Arc::clone(&resolver);
    let _metrics_server = xebec_metrics::server::spawn(metrics_address, move || measured.metrics.scrape());
    let counted = Arc::clone(&resolver);
    let _count_server = xebec_metrics::count_socket::serve(move || counted.failed_lookups.take());
    health.ready.store(true, Ordering::Relaxed);
    tokio::join!(
        watcher.run(&resolver, stop),
        stop.run_until_cancelled(resolv_conf.run()),
        stop.run_until_cancelled(resolver.tenants.follow_pods_while_busy(client)),
        tcp::serve(listener, Arc::clone(&resolver), stop.clone()),
        answer_pending(pending_queries, &resolver, stop),
        monitor_threads(&servers, health, stop),
    );
    Ok(())
}

fn connect(config: &DnsConfig) -> Result<Client, DnsError> {
    match &config.api {
        ApiAccess::Pod(api) => Ok(api.connect()?),
        ApiAccess::Kubeconfig(path) => Ok(Client::from_kubeconfig(path)?),
    }
}

/// Answers the UDP queries that need an upstream response.
async fn answer_pending(
    mut pending_queries: mpsc::Receiver<PendingQuery>,
    resolver: &Arc<Resolver>,
    stop: &CancellationToken,
) {
    let tasks = TaskTracker::new();
    while let Some(Some(pending)) = stop.run_until_cancelled(pending_queries.recv()).await {
        let resolver = Arc::clone(resolver);
        // The forwarder bounds the number of tasks, as it refuses queries above its limit at once.
        tasks.spawn(async move {
            if let Some(answer) = resolver.answer(&pending.query, Transport::Udp, pending.peer.ip()).await {
                // An error means that the client is gone.
                let _ = pending.socket.send_to(&answer, pending.peer);
            }
        });
    }
    tasks.close();
    tasks.wait().await;
}

/// Reports a UDP thread that ended to the health check, so that the agent restarts the pod.
async fn monitor_threads(servers: &UdpServers, health: &HealthState, stop: &CancellationToken) {
    if stop.run_until_cancelled(servers.failed()).await.is_some() {
        health.failed.store(true, Ordering::Relaxed);
        tracing::error!("a UDP thread exited unexpectedly");
    }
}
