//! The state of one endpoint: its connections, whether it failed recently, and whether it was
//! removed.

use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures::future::{AbortHandle, AbortRegistration};
use slab::Slab;
use xebec_dataplane::Endpoint;

/// An endpoint, shared by all routes to it.
#[derive(Debug)]
pub(crate) struct Backend {
    pub(crate) endpoint: Endpoint,
    connections: AtomicU32,
    suspect_until_ms: AtomicU64,
    active_relays: Mutex<ActiveRelays>,
}

/// The relays that end with the endpoint. Each has an abort handle, so that it need not check a
/// flag whenever it moves bytes.
#[derive(Debug, Default)]
struct ActiveRelays {
    removed: bool,
    relays: Slab<AbortHandle>,
}

impl Backend {
    pub(crate) fn new(endpoint: Endpoint) -> Self {
        Self {
            endpoint,
            connections: AtomicU32::new(0),
            suspect_until_ms: AtomicU64::new(0),
            active_relays: Mutex::default(),
        }
    }

    /// The number of open connections and flows.
    pub(crate) fn connections(&self) -> u32 {
        self.connections.load(Ordering::Relaxed)
    }

    /// Counts a connection until the guard is dropped.
    pub(crate) fn track_connection(self: Arc<Self>) -> BackendConnection {
        self.connections.fetch_add(1, Ordering::Relaxed);
        BackendConnection(self)
    }

    /// The pod is gone: aborts all relays to it, and any that start later.
    pub(crate) fn abort_relays(&self) {
        let mut active_relays = self.active_relays();
        active_relays.removed = true;
        active_relays.relays.iter().for_each(|(_, relay)| relay.abort());
    }

    /// Whether the pod is gone.
    #[cfg(test)]
    pub(crate) fn is_removed(&self) -> bool {
        self.active_relays().removed
    }

    /// Deprioritizes the endpoint until `until_ms`, after a failed connection.
    pub(crate) fn mark_suspect(&self, until_ms: u64) {
        self.suspect_until_ms.store(until_ms, Ordering::Relaxed);
    }

    pub(crate) fn is_suspect(&self, now_ms: u64) -> bool {
        self.suspect_until_ms.load(Ordering::Relaxed) > now_ms
    }

    fn active_relays(&self) -> MutexGuard<'_, ActiveRelays> {
        self.active_relays.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// One counted connection or flow to a backend.
pub(crate) struct BackendConnection(Arc<Backend>);

impl BackendConnection {
    /// Registers a relay, which is aborted when the endpoint is removed. The guard unregisters it.
    pub(crate) fn register_relay(&self) -> (RelayGuard<'_>, AbortRegistration) {
        let (handle, registration) = AbortHandle::new_pair();
        let mut active_relays = self.active_relays();
        if active_relays.removed {
            handle.abort();
        }
        let key = active_relays.relays.insert(handle);
        (RelayGuard { backend: self, key }, registration)
    }
}

impl std::ops::Deref for BackendConnection {
    type Target = Backend;

    fn deref(&self) -> &Backend {
        &self.0
    }
}

impl Drop for BackendConnection {
    fn drop(&mut self) {
        self.0.connections.fetch_sub(1, Ordering::Relaxed);
    }
}

/// A registered relay.
pub(crate) struct RelayGuard<'a> {
    backend: &'a Backend,
    key: usize,
}

impl Drop for RelayGuard<'_> {
    fn drop(&mut self) {
        self.backend.active_relays().relays.remove(self.key);
    }
}
