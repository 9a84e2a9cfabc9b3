//! The way to one master: its connection, and a new one once that has closed or failed.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{fmt, io};

use http::{Request, Response};
use rustls::ClientConfig;
use tokio::sync::OnceCell;
use tonic::ConnectError;
use tonic::body::Body;
use tonic::service::interceptor::InterceptedService;
use tower::BoxError;

use crate::credentials::bearer::BearerInterceptor;
use crate::failover::connector;
use crate::failover::http2_connection::Http2Connection;
use crate::failover::known_epoch::{EpochChannel, KnownEpoch};
use crate::failover::master_pool::Channel;
use crate::failover::ping_pace::PingPace;
use crate::failover::request_failure::RequestFailure;
use crate::failover::silence::SilenceLimit;
use crate::server::Server;

/// What the links of a pool have in common.
#[derive(Clone)]
pub(super) struct LinkSettings {
    pub(super) tls: Arc<ClientConfig>,
    pub(super) bearer: BearerInterceptor,
    pub(super) program: &'static str,
    pub(super) epoch: Arc<KnownEpoch>,
    pub(super) ping_pace: PingPace,
    /// Its connections have no [`SilenceLimit`].
    pub(super) is_patient: bool,
}

/// All requests that wait for a connection share one attempt, or an agent that has lost its master would
/// start a handshake for each watch and each pod.
type ConnectAttempt = Arc<OnceCell<Result<Http2Connection, Arc<io::Error>>>>;

pub(super) struct MasterLink {
    pub(super) server: Server,
    settings: LinkSettings,
    silence_limit: Arc<SilenceLimit>,
    attempt: Mutex<ConnectAttempt>,
}

impl MasterLink {
    pub(super) fn new(server: Server, settings: &LinkSettings) -> Arc<Self> {
        Self::with_silence_limit(server, settings, Arc::default())
    }

    /// A link to the same master, without the connection.
    pub(super) fn with_settings(&self, settings: &LinkSettings) -> Arc<Self> {
        Self::with_silence_limit(self.server.clone(), settings, self.silence_limit.clone())
    }

    fn with_silence_limit(
        server: Server,
        settings: &LinkSettings,
        silence_limit: Arc<SilenceLimit>,
    ) -> Arc<Self> {
        Arc::new(Self { server, settings: settings.clone(), silence_limit, attempt: Mutex::default() })
    }

    fn attempt(&self) -> MutexGuard<'_, ConnectAttempt> {
        self.attempt.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The connection that is open or being opened, or else a new one.
    pub(super) fn connection(self: &Arc<Self>) -> PooledConnection {
        let mut attempt = self.attempt();
        if attempt.get().is_some_and(|opened| opened.as_ref().map_or(true, Http2Connection::is_closed)) {
            *attempt = Arc::default();
        }
        PooledConnection { link: self.clone(), attempt: attempt.clone() }
    }

    /// Whether a newer connection than `earlier` has been opened.
    pub(super) fn has_replaced(&self, earlier: &PooledConnection) -> bool {
        let attempt = self.attempt();
        !Arc::ptr_eq(&attempt, &earlier.attempt) && matches!(attempt.get(), Some(Ok(_)))
    }

    /// Gives later requests a new connection, unless this one is replaced already or still being opened.
    pub(super) fn discard(&self, broken: &PooledConnection) {
        let mut attempt = self.attempt();
        if Arc::ptr_eq(&attempt, &broken.attempt) && attempt.initialized() {
            *attempt = Arc::default();
        }
    }

    async fn connect(&self) -> io::Result<Http2Connection> {
        let LinkSettings { tls, program, ping_pace, is_patient, .. } = &self.settings;
        let limit = (!is_patient).then(|| self.silence_limit.clone());
        connector::connect(&self.server, program, tls.clone(), limit, ping_pace.clone()).await
    }
}

/// One connection to a master, which may not be open yet. A failure names it, so that its successor stays.
#[derive(Clone)]
pub(crate) struct PooledConnection {
    link: Arc<MasterLink>,
    attempt: ConnectAttempt,
}

impl PooledConnection {
    pub(crate) fn server(&self) -> &Server {
        &self.link.server
    }

    #[cfg(test)]
    pub(crate) fn is_same_as(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.attempt, &other.attempt)
    }

    /// Waits until the connection is open.
    pub(crate) async fn channel(&self) -> Result<Channel, RequestFailure> {
        self.open().await.map_err(|error| RequestFailure::from_connect_error(&error))?;
        let LinkSettings { epoch, bearer, .. } = &self.link.settings;
        let channel = EpochChannel { connection: self.clone(), epoch: epoch.clone() };
        Ok(InterceptedService::new(channel, bearer.clone()))
    }

    async fn open(&self) -> Result<Http2Connection, Arc<io::Error>> {
        let connect = || async { self.link.connect().await.map_err(Arc::new) };
        self.attempt.get_or_init(connect).await.clone()
    }

    /// Sends on this connection or, once it has closed, on the master's next one. A caller may hold a channel while
    /// the master restarts, as `xctl cluster upgrade` does. A [`ConnectError`] means that nothing was sent.
    pub(super) async fn send(self, request: Request<Body>) -> Result<Response<Body>, BoxError> {
        let mut connection = match self.open().await {
            Ok(own) if !own.is_closed() => own,
            _ => self.link.connection().open().await.map_err(|error| ConnectError(error.into()))?,
        };
        Ok(connection.send(request).await?)
    }
}

impl fmt::Debug for PooledConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a connection to {}", self.server())
    }
}
