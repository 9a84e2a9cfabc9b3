//! Connections to endpoints: opened, leased for one request, and returned to a pool.
//!
//! Their total number is limited, however many requests one client has, as each takes a file
//! descriptor that clients need too. Those in use count for their namespaces as running requests (see
//! `client_slots`), and idle ones give way to any namespace.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use crate::keepalive::enable_keepalive;
use crate::upstream::connection_lease::ConnectionLease;
use crate::upstream::connection_pool::{ConnectionPool, PoolKey, PooledConnection};
use crate::upstream::endpoint_stream::{EndpointStream, EndpointTransport};
use crate::upstream::endpoint_tls::EndpointTls;
use crate::upstream::request_sender::RequestSender;

/// How long to wait for a connection while other endpoints remain to be tried. The kernel
/// retransmits a SYN after a second, so that one lost packet does not make the attempt fail.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(1500);
/// How long to wait for the last endpoint. A busy endpoint drops SYNs when its backlog is full; the
/// kernel retransmits after one, three and seven seconds.
const LAST_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long to wait until an idle connection is ready for a request.
const READY_TIMEOUT: Duration = Duration::from_secs(1);
/// The longest response head.
pub(crate) const MAX_RESPONSE_HEAD_BYTES: usize = 64 * 1024;

/// Why there is no connection.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConnectError {
    #[error("no connection within {0:?}")]
    Timeout(Duration),
    #[error("the limit on connections to endpoints is reached, and none is idle")]
    LimitReached,
    #[error("TLS: {0}")]
    Tls(std::io::Error),
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error(transparent)]
    Http(#[from] hyper::Error),
}

/// How long to wait for a connection, given how many endpoints remain to be tried.
pub(crate) fn connect_timeout(remaining: usize) -> Duration {
    if remaining == 0 { LAST_CONNECT_TIMEOUT } else { CONNECT_TIMEOUT }
}

/// The connections to all endpoints.
#[derive(Debug)]
pub(crate) struct EndpointConnections {
    pool: Arc<ConnectionPool>,
    /// Limits the open sockets.
    slots: Arc<Semaphore>,
}

impl EndpointConnections {
    /// Limits the open connections, including idle ones.
    pub(crate) fn new(max_connections: usize) -> Self {
        Self { pool: Arc::default(), slots: Arc::new(Semaphore::new(max_connections)) }
    }

    /// Leases an idle connection, or opens a new one within `time_limit`.
    pub(crate) async fn lease(
        &self,
        key: PoolKey,
        time_limit: Duration,
        force_new: bool,
    ) -> Result<ConnectionLease, ConnectError> {
        while !force_new && let Some(mut connection) = self.pool.take(&key) {
            // A connection whose endpoint has not read the previous request is as unusable as a
            // closed one.
            let sender = &mut connection.sender;
            if sender.is_ready()
                || matches!(Box::pin(timeout(READY_TIMEOUT, sender.ready())).await, Ok(Ok(())))
            {
                return Ok(ConnectionLease::new(connection, &self.pool));
            }
        }
        // Boxed, so that the state of TLS does not enlarge the future of every request.
        let sender = Box::pin(self.connect(&key, time_limit)).await?;
        Ok(ConnectionLease::new(PooledConnection::new(key, sender), &self.pool))
    }

    async fn connect(&self, key: &PoolKey, time_limit: Duration) -> Result<RequestSender, ConnectError> {
        let mut stream = self.open_socket(key.endpoint, key.tls.is_some(), time_limit).await?;
        let http2_owner = key.is_http2.then(|| stream.tie_to_owner());
        let stream = secure(stream, key, time_limit).await?;
        Ok(RequestSender::handshake(stream, key.endpoint, http2_owner).await?)
    }

    /// Opens a connection that is not for HTTP.
    pub(crate) async fn open_stream(
        &self,
        endpoint: SocketAddr,
        tls: Option<&EndpointTls>,
        time_limit: Duration,
    ) -> Result<EndpointTransport, ConnectError> {
        let stream = self.open_socket(endpoint, tls.is_some(), time_limit).await?;
        secure(stream, &PoolKey { endpoint, is_http2: false, is_brief: false, tls: tls.cloned() }, time_limit)
            .await
    }

    async fn open_socket(
        &self,
        endpoint: SocketAddr,
        has_tls: bool,
        time_limit: Duration,
    ) -> Result<EndpointStream, ConnectError> {
        let mut slot = self.reserve_slot().await?;
        if has_tls {
            // A slot stands for the memory of a plain connection.
            slot.merge(self.reserve_slot().await?);
        }
        Ok(EndpointStream::new(open(endpoint, time_limit).await?, slot))
    }

    /// Reserves a connection. At the limit, closes an idle one to make room.
    async fn reserve_slot(&self) -> Result<OwnedSemaphorePermit, ConnectError> {
        if let Ok(slot) = Arc::clone(&self.slots).try_acquire_owned() {
            return Ok(slot);
        }
        if !self.pool.close_oldest() {
            return Err(ConnectError::LimitReached);
        }
        // The connection's task closes the socket shortly.
        match timeout(READY_TIMEOUT, Arc::clone(&self.slots).acquire_owned()).await {
            Ok(Ok(slot)) => Ok(slot),
            _ => Err(ConnectError::LimitReached),
        }
    }

    /// Removes expired connections. Called for each new table, which is when endpoints are removed.
    pub(crate) fn remove_expired(&self) {
        self.pool.remove_expired();
    }

    /// Removes expired connections regularly, forever: endpoints limit their connections too.
    pub(crate) async fn run_cleanup(self: Arc<Self>) {
        loop {
            self.pool.wait_for_expiry().await;
            self.remove_expired();
        }
    }
}

async fn secure(
    stream: EndpointStream,
    key: &PoolKey,
    time_limit: Duration,
) -> Result<EndpointTransport, ConnectError> {
    let Some(tls) = &key.tls else { return Ok(EndpointTransport::Left(stream)) };
    let outcome = timeout(time_limit, tls.connect(stream, key.endpoint.ip(), key.is_http2))
        .await
        .map_err(|_| ConnectError::Timeout(time_limit))?;
    Ok(EndpointTransport::Right(Box::new(outcome.map_err(ConnectError::Tls)?)))
}

/// Opens a socket to an endpoint within `time_limit`.
pub(crate) async fn open(endpoint: SocketAddr, time_limit: Duration) -> Result<TcpStream, ConnectError> {
    let stream = timeout(time_limit, TcpStream::connect(endpoint)).await;
    let stream = stream.map_err(|_| ConnectError::Timeout(time_limit))??;
    stream.set_nodelay(true)?;
    enable_keepalive(&stream);
    Ok(stream)
}
