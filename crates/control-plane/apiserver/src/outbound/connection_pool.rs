//! [`ConnectionPool`]: HTTP/1.1 connections with one TLS setting, kept for reuse by destination.
//!
//! A request is sent again only if none of it was written. Dropping the pool closes its idle connections.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, Once, PoisonError, Weak};
use std::time::Duration;

use axum::body::Body;
use http::{Request, Response};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::client::proxy::matcher::Intercept;
use hyper_util::rt::TokioIo;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::client_tls::ClientTls;
use super::{ClientCredentials, Destination, Outbound, OutboundError, ServerTrust, http_proxy};

/// The maximum number of connections of a pool. An upgraded one counts as a client's connection instead.
/// It exceeds the slots of all tenants, so that the master's own calls find room.
const MAX_CONNECTIONS: usize = 4096;
/// The maximum number of idle connections of a pool. The oldest one closes first.
const MAX_IDLE_CONNECTIONS: usize = 64;
/// A connection closes after one to two of these without a request.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// The time to open a connection, with its tunnel and its TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

/// Sends requests over new or reused connections.
pub(crate) struct ConnectionPool {
    tls: Option<ClientTls>,
    pub(super) proxy: Option<Intercept>,
    idle: Arc<IdleConnections>,
    permits: Arc<Semaphore>,
    expiry: Once,
}

/// The connections without a request, the oldest first.
#[derive(Default)]
struct IdleConnections(Mutex<VecDeque<IdleConnection>>);

struct IdleConnection {
    destination: Destination,
    sender: SendRequest<Body>,
    since: Instant,
}

impl ConnectionPool {
    /// A pool of connections without TLS.
    pub(crate) fn plain() -> Self {
        let permits = Arc::new(Semaphore::new(MAX_CONNECTIONS));
        Self { tls: None, proxy: None, idle: Arc::default(), permits, expiry: Once::new() }
    }

    /// A pool of connections to servers with a certificate for `host`.
    pub(crate) fn with_tls(
        host: &str,
        trust: ServerTrust,
        credentials: &ClientCredentials,
    ) -> Result<Self, OutboundError> {
        Ok(Self { tls: Some(ClientTls::new(host, trust, credentials)?), ..Self::plain() })
    }

    /// Sends a request that has a `Host` header and only a path as its URI. Dropping the future or an
    /// unfinished answer closes the connection. A direct destination needs no [`Outbound`].
    pub(crate) async fn send(
        &self,
        outbound: Option<&Outbound>,
        destination: Destination,
        mut request: Request<Body>,
    ) -> Result<Response<Incoming>, OutboundError> {
        loop {
            let (mut sender, is_reused) = match self.idle.take(&destination) {
                Some(sender) => (sender, true),
                None => (self.connect(outbound, &destination).await?, false),
            };
            match sender.try_send_request(request).await {
                Ok(response) => {
                    self.reuse(destination, sender);
                    return Ok(response);
                }
                Err(mut error) => match error.take_message() {
                    Some(unsent) if is_reused => request = unsent,
                    _ => return Err(OutboundError::from_cause(error.into_error())),
                },
            }
        }
    }

    async fn connect(
        &self,
        outbound: Option<&Outbound>,
        destination: &Destination,
    ) -> Result<SendRequest<Body>, OutboundError> {
        let permit = self.permits.clone().try_acquire_owned();
        let permit = permit.map_err(|_| {
            OutboundError(format!("all {MAX_CONNECTIONS} connections are in use: try again later"))
        })?;
        let opening = Box::pin(async {
            let stream = match &self.proxy {
                Some(proxy) => http_proxy::connect(proxy, destination).await?,
                None => destination.connect(outbound).await?,
            };
            match &self.tls {
                Some(tls) => tls.secure(stream).await,
                None => Ok(stream),
            }
        });
        let timed_out = |_| OutboundError(format!("dial tcp {}: i/o timeout", destination.authority()));
        let stream = tokio::time::timeout(CONNECT_TIMEOUT, opening).await.map_err(timed_out)??;
        let (sender, connection) =
            http1::handshake(TokioIo::new(stream)).await.map_err(OutboundError::from_cause)?;
        // Ends when the sender and the last answer are dropped. They also report its errors.
        tokio::spawn(async move {
            let _ = connection.with_upgrades().await;
            drop(permit);
        });
        Ok(sender)
    }

    /// Takes the connection back once its answer is read.
    fn reuse(&self, destination: Destination, mut sender: SendRequest<Body>) {
        let idle = Arc::downgrade(&self.idle);
        self.expiry.call_once(|| drop(tokio::spawn(close_expired(idle.clone()))));
        tokio::spawn(async move {
            if sender.ready().await.is_ok()
                && let Some(idle) = idle.upgrade()
            {
                idle.insert(IdleConnection { destination, sender, since: Instant::now() });
            }
        });
    }
}

impl IdleConnections {
    fn take(&self, destination: &Destination) -> Option<SendRequest<Body>> {
        let mut connections = self.lock();
        let newest = connections.iter().rposition(|idle| idle.destination == *destination)?;
        connections.remove(newest).map(|idle| idle.sender)
    }

    fn insert(&self, connection: IdleConnection) {
        let mut connections = self.lock();
        if connections.len() == MAX_IDLE_CONNECTIONS {
            connections.pop_front();
        }
        connections.push_back(connection);
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<IdleConnection>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Runs until the pool is dropped.
async fn close_expired(idle: Weak<IdleConnections>) {
    loop {
        tokio::time::sleep(IDLE_TIMEOUT).await;
        let Some(idle) = idle.upgrade() else { return };
        idle.lock().retain(|connection| connection.since.elapsed() < IDLE_TIMEOUT);
    }
}
