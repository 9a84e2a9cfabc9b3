//! The ingress's main loop: watches Ingresses and the objects that they refer to, and gives the
//! server a new table after each change.

use std::pin::Pin;
use std::time::Duration;

use nix::sys::resource::{Resource, getrlimit};
use tokio::time::{Instant, sleep, sleep_until};
use tokio_util::sync::CancellationToken;
use xebec_client::{CacheGroup, Client, InClusterError};
use xebec_ingress_routes::IngressTable;

use crate::certificate_waits::CertificateWaits;
use crate::config::IngressConfig;
use crate::gateway_watch::GatewayWatch;
use crate::memory_bounds::MAX_CONNECTIONS;
use crate::metrics::METRICS_PORT;
use crate::server::{IngressServer, ServerError, ServerSettings};
use crate::table_compiler::{IngressCaches, TableCompiler};

/// File descriptors that are reserved for uses other than connections.
const RESERVED_FILES: u64 = 256;
/// One for the client and one for the endpoint. Each side has its own limit, as an HTTP/2 client can reach several
/// endpoints.
const FILES_PER_CONNECTION: u64 = 2;
/// A node's proxy has the same limit on open files, and carries a fifth as many connections to the ingress. A
/// hanging site's shares of two ingress pods must leave some of those over.
const FILES_PER_UNANSWERED_REQUEST: u64 = 9;
/// The bounds of the pause after a new table.
const MIN_PAUSE: Duration = Duration::from_millis(10);
const MAX_PAUSE: Duration = Duration::from_millis(500);

/// Why the ingress cannot run.
#[derive(Debug, thiserror::Error)]
pub enum IngressError {
    /// The ServiceAccount's files are unusable.
    #[error(transparent)]
    Api(#[from] InClusterError),
    /// The server failed.
    #[error(transparent)]
    Server(#[from] ServerError),
}

/// Serves the Ingresses of its classes until `cancel`, then lets requests finish.
///
/// # Errors
/// [`IngressError`], if it cannot start. Unreachable masters are not an error: the ingress serves its
/// last known state, or waits for them if it has none.
pub fn run(
    config: IngressConfig,
    cancel: CancellationToken,
) -> Pin<Box<dyn Future<Output = Result<(), IngressError>> + Send>> {
    Box::pin(run_ingress(config, cancel))
}

async fn run_ingress(config: IngressConfig, cancel: CancellationToken) -> Result<(), IngressError> {
    let client = config.api.connect()?;
    let limit = limit_by_files(FILES_PER_CONNECTION);
    let settings = ServerSettings {
        http: config.http,
        https: config.https,
        max_connections: limit,
        max_endpoint_connections: limit,
        max_unanswered_requests: limit_by_files(FILES_PER_UNANSWERED_REQUEST),
    };
    let mut group = CacheGroup::new(config.api.copy_folder()).without_debounce();
    let caches = IngressCaches::start(&mut group, &client);
    let result = serve(&mut group, &caches, client, &settings, &cancel).await;
    group.stop().await;
    result
}

/// Starts to listen when all caches are synced, so that a ready pod knows its rules.
async fn serve(
    group: &mut CacheGroup,
    caches: &IngressCaches,
    client: Client,
    settings: &ServerSettings,
    cancel: &CancellationToken,
) -> Result<(), IngressError> {
    let gateways = GatewayWatch::start(group, client, caches.inputs.clone());
    let Some(mut gateways) = cancel.run_until_cancelled(gateways).await else { return Ok(()) };
    if !group.synced(cancel).await {
        return Ok(());
    }
    let mut server = IngressServer::new(tokio::io::stdout(), settings)?;
    gateways.refresh(group);
    let mut compiler = TableCompiler::default();
    publish(compiler.compile(caches, &gateways), caches, &mut server);
    let [http, https] = server.listen(settings)?;
    let _metrics_server = xebec_metrics::server::spawn((http.ip(), METRICS_PORT).into(), server.scraper());
    let _count_server = xebec_metrics::count_socket::serve(server.count_taker());
    tracing::info!(%http, %https, "serving Ingresses");
    let mut waits = CertificateWaits::default();
    loop {
        let wait_end = waits.next_end();
        tokio::select! {
            has_changed = group.changed(cancel) => if !has_changed { break },
            () = gateways.caught_up(), if gateways.is_behind => {}
            () = sleep_until(wait_end.unwrap_or_else(Instant::now)), if wait_end.is_some() => {}
        }
        let started = Instant::now();
        gateways.refresh(group);
        let mut table = compiler.compile(caches, &gateways);
        waits.apply(&mut table, &server.table(), started);
        publish(table, caches, &mut server);
        // A single change is served at once. A burst takes about a third of one core.
        sleep((2 * started.elapsed()).clamp(MIN_PAUSE, MAX_PAUSE)).await;
        server.forget_previous_table();
    }
    tracing::info!("stopping: waiting for running requests");
    server.stop().await;
    Ok(())
}

fn publish(table: IngressTable, caches: &IngressCaches, server: &mut IngressServer) {
    server.set_table(table, |(namespace, name)| caches.secrets.get(namespace, name));
}

/// How many connections or requests fit into the limit on open files, and into memory.
fn limit_by_files(files_for_each: u64) -> usize {
    let (files, _) = getrlimit(Resource::RLIMIT_NOFILE).unwrap_or((1024, 1024));
    usize::try_from(files.saturating_sub(RESERVED_FILES) / files_for_each)
        .unwrap_or(MAX_CONNECTIONS)
        .clamp(16, MAX_CONNECTIONS)
}
