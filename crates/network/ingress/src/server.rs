//! The HTTP server: listeners, connections and shutdown. The caller provides tables through
//! [`IngressServer::set_table`].
//!
//! The server stops in steps, so that no client is turned away:
//! 1. Responses close their connection. New connections are still accepted, as load balancers and
//!    proxies need a moment to learn that the pod is terminating.
//! 2. The listeners close.
//! 3. Remaining requests have a while to finish, then they are aborted.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use tokio::io::AsyncWrite;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use xebec_apimachinery::object::NamespacedName;
use xebec_ingress_routes::IngressTable;
use xebec_ingress_routes::gateway::{HTTP_POD_PORT, HTTPS_POD_PORT};
use xebec_metrics::MetricsPage;
use xebec_shares::{SharedLimit, TenantShare};
use xebec_traffic::ServerCounts;

use crate::access::limits::ClientCounters;
use crate::access::passwords::PasswordVerifier;
use crate::access_log::AccessLog;
use crate::certificates::{CertificateCache, CertificateError, Certificates};
use crate::downstream::client_slots::ClientSlots;
use crate::downstream::connection::ConnectionContext;
use crate::downstream::gateway_sockets::GatewaySockets;
use crate::downstream::handshake::TlsConfigs;
use crate::downstream::listener::{Listener, bind};
use crate::message::collected_body::MAX_COLLECTED_BYTES;
use crate::message::compression::MAX_ENCODERS;
use crate::metrics::IngressMetrics;
use crate::request_handler::RequestHandler;
use crate::upstream::attempts::MAX_MIRRORED;
use crate::upstream::endpoint_connections::EndpointConnections;
use crate::upstream::endpoint_selection::SuspectEndpoints;
use crate::upstream::external_names::ExternalNames;

/// How long to accept new connections after a stop request.
const ACCEPT_AFTER_STOP: Duration = Duration::from_secs(3);
/// How long requests may then take. Both times together are within the pod's grace period.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(20);

/// Why the server cannot run.
#[derive(Debug, thiserror::Error)]
pub enum ServerError {
    /// A socket cannot be opened.
    #[error("cannot listen on {address}: {source}")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// The default certificate failed.
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    /// The TLS configuration failed.
    #[error("TLS: {0}")]
    Tls(#[from] rustls::Error),
}

/// Addresses and limits.
pub(crate) struct ServerSettings {
    pub(crate) http: SocketAddr,
    pub(crate) https: SocketAddr,
    /// The maximum number of client connections.
    pub(crate) max_connections: usize,
    /// The maximum number of connections to endpoints.
    pub(crate) max_endpoint_connections: usize,
    /// The maximum number of requests that wait for the head of their response.
    pub(crate) max_unanswered_requests: usize,
}

/// The HTTP server. It needs a table before it listens, so that no request finds it without rules.
pub(crate) struct IngressServer {
    certificate_cache: CertificateCache,
    previous_table: Option<Arc<IngressTable>>,
    context: ConnectionContext,
    listeners: TaskGroup,
    /// Set once the server listens.
    gateway_sockets: Option<GatewaySockets>,
    connections: TaskTracker,
    abort: CancellationToken,
    log: TaskGroup,
    cleanup: JoinHandle<()>,
}

/// Tasks and the token that stops them.
#[derive(Default)]
struct TaskGroup {
    tasks: Vec<JoinHandle<()>>,
    stop: CancellationToken,
}

impl TaskGroup {
    async fn stop(self) {
        self.stop.cancel();
        for task in self.tasks {
            // A panic was already reported by its task.
            let _ = task.await;
        }
    }
}

impl IngressServer {
    /// Creates a server that does not listen yet.
    pub(crate) fn new(
        log_to: impl AsyncWrite + Unpin + Send + 'static,
        settings: &ServerSettings,
    ) -> Result<Self, ServerError> {
        let log = Arc::new(AccessLog::default());
        let handler = RequestHandler {
            table: ArcSwap::default(),
            log: Arc::clone(&log),
            metrics: IngressMetrics::default(),
            upstream: Arc::new(EndpointConnections::new(settings.max_endpoint_connections)),
            external_names: ExternalNames::new(),
            suspects: SuspectEndpoints::default(),
            certificates: Certificates::new()?,
            tls_configs: TlsConfigs::new()?,
            mirror_slots: SharedLimit::new("mirrored requests", MAX_MIRRORED, TenantShare::ThreeQuarters),
            encoder_slots: SharedLimit::new("compressed responses", MAX_ENCODERS, TenantShare::ThreeQuarters),
            upload_space: SharedLimit::new(
                "bytes of collected uploads",
                MAX_COLLECTED_BYTES,
                TenantShare::ThreeQuarters,
            ),
            client_slots: ClientSlots::new(settings.max_connections, settings.max_unanswered_requests),
            passwords: PasswordVerifier::new(),
            limits: ClientCounters::new(),
            stopping: AtomicBool::new(false),
        };
        let context = ConnectionContext { handler: Arc::new(handler), finish: CancellationToken::new() };
        let mut log_writer = TaskGroup::default();
        let stop = log_writer.stop.clone();
        log_writer.tasks.push(tokio::spawn(async move { log.run(log_to, stop).await }));
        let cleanup = tokio::spawn(Arc::clone(&context.handler.upstream).run_cleanup());
        Ok(Self {
            gateway_sockets: None,
            previous_table: None,
            certificate_cache: CertificateCache::default(),
            context,
            listeners: TaskGroup::default(),
            connections: TaskTracker::new(),
            abort: CancellationToken::new(),
            log: log_writer,
            cleanup,
        })
    }

    /// Opens the sockets. Returns their addresses, HTTP first.
    pub(crate) fn listen(&mut self, settings: &ServerSettings) -> Result<[SocketAddr; 2], ServerError> {
        let mut addresses = [settings.http, settings.https];
        let listener = Listener {
            context: self.context.clone(),
            connections: self.connections.clone(),
            abort: self.abort.clone(),
            stop: self.listeners.stop.clone(),
        };
        // Before the port that tells that the pod is ready.
        self.gateway_sockets.insert(GatewaySockets::new(settings.http.ip(), listener.clone())).follow_table();
        for (address, pod_port) in addresses.iter_mut().zip([HTTP_POD_PORT, HTTPS_POD_PORT]) {
            let listen_error = |source| ServerError::Listen { address: *address, source };
            let socket = bind(*address).map_err(listen_error)?;
            let bound = socket.local_addr().map_err(listen_error)?;
            self.listeners.tasks.push(tokio::spawn(listener.clone().run(socket, pod_port)));
            *address = bound;
        }
        Ok(addresses)
    }

    /// Replaces the table. Running requests keep the old one.
    pub(crate) fn set_table(
        &mut self,
        table: IngressTable,
        secret: impl Fn(&NamespacedName) -> Option<Arc<xebec_apimachinery::object::Object>>,
    ) {
        self.context.handler.certificates.update(&table, &mut self.certificate_cache, secret);
        self.previous_table = Some(self.context.handler.table.swap(Arc::new(table)));
        self.gateway_sockets.iter_mut().for_each(GatewaySockets::follow_table);
    }

    /// Frees what only the previous table needed. A new route does not wait for this.
    pub(crate) fn forget_previous_table(&mut self) {
        self.previous_table = None;
        self.context.handler.metrics.retain(&self.table());
        self.context.handler.upstream.remove_expired();
    }

    pub(crate) fn table(&self) -> Arc<IngressTable> {
        self.context.handler.table.load_full()
    }

    /// A function that reads the current metrics.
    pub(crate) fn scraper(&self) -> impl Fn() -> MetricsPage + use<> {
        let handler = Arc::clone(&self.context.handler);
        let connections = self.connections.clone();
        move || handler.metrics.scrape(connections.len())
    }

    /// A function that returns the requests since its last call.
    pub(crate) fn count_taker(&self) -> impl Fn() -> ServerCounts + use<> {
        let handler = Arc::clone(&self.context.handler);
        move || handler.metrics.take_counts()
    }

    /// Stops in the steps that the module describes.
    pub(crate) async fn stop(self) {
        self.context.handler.stopping.store(true, Ordering::Release);
        self.connections.close();
        if !self.connections.is_empty() || self.gateway_sockets.as_ref().is_some_and(|it| !it.is_empty()) {
            tokio::time::sleep(ACCEPT_AFTER_STOP).await;
        }
        self.listeners.stop().await;
        self.context.finish.cancel();
        if timeout(DRAIN_TIMEOUT, self.connections.wait()).await.is_err() {
            tracing::warn!(
                remaining = self.connections.len(),
                "aborting connections that did not finish in time"
            );
        }
        self.abort.cancel();
        self.connections.wait().await;
        self.cleanup.abort();
        self.log.stop().await;
    }
}
