//! Tracks the running requests and the pending upgrade of one client connection. The guard uses
//! this to decide when the connection is idle and how to read its next bytes.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Waker};

use tokio::sync::Notify;
use tokio::time::sleep;

use super::IDLE_TIMEOUT;

/// State that the guard shares with the request handlers.
#[derive(Debug, Default)]
pub(crate) struct ConnectionState {
    /// The number of running requests.
    running: AtomicUsize,
    /// How often a request started or ended.
    request_events: AtomicUsize,
    /// Whether the client's last request for an upgrade was refused.
    upgrade_refused: AtomicBool,
    /// Woken when a request ends.
    waker: Mutex<Option<Waker>>,
    /// Fires when the client needs a new connection.
    pub(crate) misdirected: Notify,
}

impl ConnectionState {
    /// Marks a request as running until the result is dropped.
    pub(crate) fn start_request(self: &Arc<Self>) -> RunningRequest {
        self.running.fetch_add(1, Ordering::Relaxed);
        self.request_events.fetch_add(1, Ordering::Relaxed);
        RunningRequest(Arc::clone(self))
    }

    /// Waits until no request ran for [`IDLE_TIMEOUT`], or up to twice as long.
    pub(crate) async fn wait_until_idle(&self) {
        loop {
            let request_events = self.request_events.load(Ordering::Relaxed);
            sleep(IDLE_TIMEOUT).await;
            let is_idle = self.running.load(Ordering::Relaxed) == 0;
            if is_idle && self.request_events.load(Ordering::Relaxed) == request_events {
                return;
            }
        }
    }

    /// Ready when no request is running.
    pub(super) fn poll_idle(&self, context: &Context<'_>) -> Poll<()> {
        *self.waker.lock().unwrap_or_else(PoisonError::into_inner) = Some(context.waker().clone());
        if self.running.load(Ordering::Acquire) == 0 { Poll::Ready(()) } else { Poll::Pending }
    }

    pub(super) fn has_running_requests(&self) -> bool {
        self.running.load(Ordering::Relaxed) > 0
    }

    /// Records that the client asked for an upgrade.
    pub(super) fn request_upgrade(&self) {
        self.upgrade_refused.store(false, Ordering::Release);
    }

    pub(super) fn is_upgrade_refused(&self) -> bool {
        self.upgrade_refused.load(Ordering::Acquire)
    }

    /// Records that there is no upgrade, so the connection continues as HTTP.
    pub(crate) fn refuse_upgrade(&self) {
        self.upgrade_refused.store(true, Ordering::Release);
    }
}

/// A running request. See [`ConnectionState::start_request`].
#[derive(Debug)]
pub(crate) struct RunningRequest(Arc<ConnectionState>);

impl Drop for RunningRequest {
    fn drop(&mut self) {
        self.0.request_events.fetch_add(1, Ordering::Relaxed);
        self.0.running.fetch_sub(1, Ordering::AcqRel);
        let waker = self.0.waker.lock().unwrap_or_else(PoisonError::into_inner).take();
        waker.into_iter().for_each(Waker::wake);
    }
}
