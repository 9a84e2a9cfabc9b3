//! Keeps room for new clients, however many connections the present ones hold.
//!
//! A connection belongs to no namespace, but each of its requests does. So a connection is *busy* only while a
//! request on it holds a part of its namespace's share, and the shares leave some slots over. When all slots are
//! taken, connections that are not busy close, the oldest first.

use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use http::StatusCode;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use xebec_ingress_routes::ErrorReason;
use xebec_shares::{LogPacer, SharePermit, SharedLimit, TenantShare};

/// How long a new connection has to send its request, and a dismissed one to finish its response.
const GRACE: Duration = Duration::from_secs(1);
/// While a client waits, one in so many connections is dismissed in each interval.
const DISMISSED_ONE_IN: usize = 64;
const DISMISSAL_INTERVAL: Duration = Duration::from_millis(50);
const SHARE_USED_UP: ErrorReason = ErrorReason::new(
    StatusCode::SERVICE_UNAVAILABLE,
    "the namespace has used up its share of the running requests",
);

/// The limits on the client connections of all ports, and on their requests.
pub(crate) struct ClientSlots {
    total: usize,
    free: Arc<Semaphore>,
    requests: SharedLimit,
    unanswered_requests: SharedLimit,
    /// Each notification asks the connection that has waited longest to close.
    dismissals: Notify,
    log_pacer: Mutex<LogPacer>,
}

/// Counts the admitted requests of one connection. Clones count together.
#[derive(Clone, Debug, Default)]
pub(crate) struct ConnectionLoad(Arc<AtomicUsize>);

/// A request or a relayed connection that counts for its namespace until this is dropped.
pub(crate) struct AdmittedRequest {
    load: ConnectionLoad,
    _share: SharePermit,
}

impl ClientSlots {
    pub(crate) fn new(total: usize, max_unanswered_requests: usize) -> Self {
        Self {
            total,
            free: Arc::new(Semaphore::new(total)),
            requests: SharedLimit::new("running requests", total, TenantShare::ThreeQuarters),
            unanswered_requests: SharedLimit::new(
                "unanswered requests",
                max_unanswered_requests,
                TenantShare::ThreeQuarters,
            ),
            dismissals: Notify::new(),
            log_pacer: Mutex::default(),
        }
    }

    /// Admits a request. With TLS to its endpoint it counts twice, as that connection does. So the shares leave
    /// connections to endpoints over too.
    pub(crate) fn admit(
        &self,
        namespace: &str,
        has_endpoint_tls: bool,
        load: &ConnectionLoad,
    ) -> Result<AdmittedRequest, ErrorReason> {
        let amount = if has_endpoint_tls { 2 } else { 1 };
        let share = self.requests.try_take(namespace, amount).map_err(|_| SHARE_USED_UP)?;
        load.0.fetch_add(1, Ordering::Relaxed);
        Ok(AdmittedRequest { load: load.clone(), _share: share })
    }

    /// Counts a request until its endpoint begins to answer.
    pub(crate) fn admit_unanswered(&self, namespace: &str) -> Result<SharePermit, ErrorReason> {
        self.unanswered_requests.try_take(namespace, 1).map_err(|_| SHARE_USED_UP)
    }

    /// Takes the slot for a new connection, and dismisses others until one is free.
    pub(super) async fn take(&self) -> OwnedSemaphorePermit {
        if let Ok(slot) = Arc::clone(&self.free).try_acquire_owned() {
            return slot;
        }
        self.log_shortage();
        let mut freed = pin!(Arc::clone(&self.free).acquire_owned());
        loop {
            for _ in 0..self.total.div_ceil(DISMISSED_ONE_IN) {
                self.dismissals.notify_one();
            }
            if let Ok(slot) = timeout(DISMISSAL_INTERVAL, &mut freed).await {
                return slot.expect("the semaphore is never closed");
            }
        }
    }

    /// Runs beside a connection. Cancels `finish` when the connection should close, and returns when it must.
    pub(super) async fn dismiss_when_needed(&self, load: &ConnectionLoad, finish: &CancellationToken) {
        loop {
            sleep(GRACE).await;
            self.dismissals.notified().await;
            if !load.is_busy() {
                break;
            }
            // The turn passes to the next connection.
            self.dismissals.notify_one();
        }
        finish.cancel();
        sleep(GRACE).await;
        // A request may have arrived just in time.
        while load.is_busy() {
            sleep(GRACE).await;
        }
    }

    fn log_shortage(&self) {
        let mut pacer = self.log_pacer.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(times) = pacer.count(Instant::now()) {
            tracing::warn!(times, limit = self.total, "too many client connections: closing idle ones");
        }
    }
}

impl ConnectionLoad {
    fn is_busy(&self) -> bool {
        self.0.load(Ordering::Relaxed) > 0
    }
}

impl Drop for AdmittedRequest {
    fn drop(&mut self) {
        self.load.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_oldest_idle_connection_makes_room_even_if_it_does_not_close() {
        let slots = Arc::new(ClientSlots::new(3, 3));
        let loads: [ConnectionLoad; 3] = Default::default();
        let _running = slots.admit("a", false, &loads[0]).expect("the first request");
        let mut connections = Vec::new();
        for load in loads {
            let slot = slots.take().await;
            let slots = Arc::clone(&slots);
            connections.push(tokio::spawn(async move {
                slots.dismiss_when_needed(&load, &CancellationToken::new()).await;
                drop(slot);
            }));
            sleep(2 * GRACE).await;
        }
        let _slot = timeout(2 * GRACE, slots.take()).await.expect("a slot is freed");
        assert_eq!(Vec::from_iter(connections.iter().map(|it| it.is_finished())), [false, true, false]);
    }
}
