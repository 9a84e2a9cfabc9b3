//! A pool of idle connections to endpoints.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, Sleep, sleep};

use super::endpoint_tls::EndpointTls;
use super::request_sender::RequestSender;

/// Two rules may speak different protocols to one port.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct PoolKey {
    pub(crate) endpoint: SocketAddr,
    pub(crate) is_http2: bool,
    /// Whether its connections end soon, because an open one keeps the workload awake.
    pub(crate) is_brief: bool,
    pub(crate) tls: Option<EndpointTls>,
}

/// How long a connection takes new requests. A NetworkPolicy applies only to new connections, so a busy one must end too.
pub(crate) const MAX_AGE: Duration = Duration::from_secs(30);
const MAX_BRIEF_AGE: Duration = Duration::from_secs(1);
/// The maximum number of idle connections per endpoint.
const MAX_PER_ENDPOINT: usize = 256;

type IdleConnections = HashMap<PoolKey, Vec<Box<PooledConnection>>, foldhash::fast::RandomState>;

/// The idle connections by endpoint.
#[derive(Debug, Default)]
pub(crate) struct ConnectionPool {
    idle: Mutex<IdleConnections>,
    has_brief_connection: Notify,
}

/// It stays in one box for all its requests.
#[derive(Debug)]
pub(super) struct PooledConnection {
    pub(super) key: PoolKey,
    pub(super) sender: RequestSender,
    /// For responses. Postponing a timer takes no lock, unlike starting one.
    pub(super) timer: Pin<Box<Sleep>>,
    /// If so, the endpoint may have closed it meanwhile.
    pub(super) is_reused: bool,
    opened: Instant,
}

impl PooledConnection {
    pub(super) fn new(key: PoolKey, sender: RequestSender) -> Box<Self> {
        Box::new(Self {
            key,
            sender,
            timer: Box::pin(sleep(Duration::ZERO)),
            is_reused: false,
            opened: Instant::now(),
        })
    }

    fn is_usable(&self, now: Instant) -> bool {
        let max_age = if self.key.is_brief { MAX_BRIEF_AGE } else { MAX_AGE };
        !self.sender.is_closed() && now.duration_since(self.opened) < max_age
    }
}

impl ConnectionPool {
    /// Takes the most recently used connection to an endpoint.
    pub(super) fn take(&self, endpoint: &PoolKey) -> Option<Box<PooledConnection>> {
        let mut idle = self.lock();
        let connections = idle.get_mut(endpoint)?;
        let now = Instant::now();
        while let Some(last) = connections.pop() {
            if last.is_usable(now) {
                return Some(last);
            }
        }
        None
    }

    /// Returns a connection after its request.
    pub(super) fn put(&self, mut connection: Box<PooledConnection>) {
        if connection.sender.is_closed() {
            return;
        }
        connection.is_reused = true;
        if connection.key.is_brief {
            self.has_brief_connection.notify_one();
        }
        let mut idle = self.lock();
        let connections = idle.entry(connection.key.clone()).or_default();
        if connections.len() < MAX_PER_ENDPOINT {
            connections.push(connection);
        }
    }

    /// Closes the oldest of the endpoints' least recently used connections. Returns whether there was one.
    pub(crate) fn close_oldest(&self) -> bool {
        let mut idle = self.lock();
        idle.values_mut().for_each(|connections| connections.retain(|idle| !idle.sender.is_closed()));
        let connections = idle.values_mut().filter(|connections| !connections.is_empty());
        // Connections of an endpoint are sorted by their last use.
        let oldest = connections.min_by_key(|connections| connections[0].opened);
        oldest.map(|connections| connections.remove(0)).is_some()
    }

    /// Waits until it is time for [`Self::remove_expired`].
    pub(super) async fn wait_for_expiry(&self) {
        tokio::select! {
            () = sleep(MAX_AGE) => {}
            () = self.has_brief_connection.notified() => sleep(MAX_BRIEF_AGE).await,
        }
    }

    /// Removes connections that are closed or too old.
    pub(crate) fn remove_expired(&self) {
        let now = Instant::now();
        self.lock().retain(|_, connections| {
            connections.retain(|idle| idle.is_usable(now));
            !connections.is_empty()
        });
    }

    fn lock(&self) -> MutexGuard<'_, IdleConnections> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
