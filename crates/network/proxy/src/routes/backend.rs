//! The state of one endpoint: its connections, whether it failed recently, and whether it was
//! removed.

use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures::future::{AbortHandle, AbortRegistration};
use slab::Slab;
use xebec_service_routes::Endpoint;

/// An endpoint, shared by all routes to it.
#[derive(Debug)]
pub(crate) struct Backend {
    pub(crate) endpoint: Endpoint,
    connections: AtomicU32,
    open_uses: AtomicU32,
    /// Whether a use has ended since [`Backend::take_use`].
    has_ended_use: AtomicBool,
    suspect_until_ms: AtomicU64,
    active_relays: Mutex<ActiveRelays>,
}

/// The relays to the endpoint. Each has an abort handle, so that it need not check a
/// flag whenever it moves bytes.
#[derive(Debug, Default)]
struct ActiveRelays {
    state: BackendState,
    relays: Slab<AbortHandle>,
}

/// What the cluster says of an endpoint's pod.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum BackendState {
    /// It is in a slice, ready or not.
    #[default]
    Listed,
    /// It is deleted. It may finish its work, or its node may have died.
    Terminating,
    /// It is in no slice. The pod has ended, or a selector has moved.
    Unlisted,
}

impl Backend {
    pub(crate) fn new(endpoint: Endpoint) -> Self {
        Self {
            endpoint,
            connections: AtomicU32::new(0),
            open_uses: AtomicU32::new(0),
            has_ended_use: AtomicBool::new(false),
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

    /// Interrupts all relays if the new state raises a doubt.
    pub(crate) fn set_state(&self, state: BackendState) {
        let mut active_relays = self.active_relays();
        if std::mem::replace(&mut active_relays.state, state) != state && state != BackendState::Listed {
            active_relays.relays.iter().for_each(|(_, relay)| relay.abort());
        }
    }

    /// Makes each relay check whether it may go on.
    pub(crate) fn interrupt_relays(&self) {
        self.active_relays().relays.iter().for_each(|(_, relay)| relay.abort());
    }

    /// Whether a TCP connection is open, or has been since the last call. A failed attempt does not count.
    pub(crate) fn take_use(&self) -> bool {
        // In this order, a connection that ends between the two reads is seen by one of them.
        let is_open = self.open_uses.load(Ordering::SeqCst) > 0;
        self.has_ended_use.swap(false, Ordering::SeqCst) || is_open
    }

    /// Counts an established TCP connection as a use, until the guard is dropped.
    pub(crate) fn begin_use(&self) -> UseGuard<'_> {
        self.open_uses.fetch_add(1, Ordering::SeqCst);
        UseGuard(self)
    }

    pub(crate) fn state(&self) -> BackendState {
        self.active_relays().state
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
    /// Registers a relay, which [`Backend::set_state`] interrupts. The guard unregisters it.
    pub(crate) fn register_relay(&self) -> (RelayGuard<'_>, AbortRegistration) {
        let (handle, registration) = AbortHandle::new_pair();
        let key = self.active_relays().relays.insert(handle);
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

/// An established connection, which keeps a workload awake.
pub(crate) struct UseGuard<'a>(&'a Backend);

impl Drop for UseGuard<'_> {
    fn drop(&mut self) {
        self.0.has_ended_use.store(true, Ordering::SeqCst);
        self.0.open_uses.fetch_sub(1, Ordering::SeqCst);
    }
}
