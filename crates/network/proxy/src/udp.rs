//! UDP forwarding on one thread.
//!
//! One transparent socket receives the datagrams of all clients. Each flow has a socket connected
//! to its endpoint, and each Service address has a socket that replies from it.
//!
//! A flow is a client and its original destination. It keeps its endpoint until it is idle for too
//! long or the endpoint is no longer in use. Datagrams are read and written in batches. Nothing is
//! queued: what a socket does not accept is lost, as UDP allows.

mod client_ports;
mod event_loop;
mod flow_table;
mod sockets;

use std::io;
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;

use nix::sys::eventfd::{EfdFlags, EventFd};
use xebec_service_routes::Endpoint;

use crate::forward::Forwarder;
use event_loop::EventLoop;
pub(crate) use flow_table::FlowKey;
pub(crate) use sockets::listener;

/// The running thread.
pub(crate) struct UdpWorker {
    signals: Arc<WorkerSignals>,
    thread: JoinHandle<Vec<DetachedFlow>>,
}

/// A flow that belongs to no thread.
pub(crate) struct DetachedFlow {
    pub(crate) key: FlowKey,
    pub(crate) endpoint: Endpoint,
    pub(crate) is_long_lived: bool,
    pub(crate) socket: OwnedFd,
}

/// Signals to the thread.
struct WorkerSignals {
    wake: EventFd,
    stop: AtomicBool,
}

impl UdpWorker {
    /// Starts the thread with at most `limit` flows.
    ///
    /// # Errors
    /// The kernel refuses an epoll instance, an eventfd or a thread.
    pub(crate) fn start(
        listener: OwnedFd,
        forwarder: Arc<Forwarder>,
        limit: usize,
        flows: Vec<DetachedFlow>,
    ) -> io::Result<Self> {
        let wake = EventFd::from_flags(EfdFlags::EFD_CLOEXEC | EfdFlags::EFD_NONBLOCK)?;
        let signals = Arc::new(WorkerSignals { wake, stop: AtomicBool::new(false) });
        let mut event_loop = EventLoop::new(listener, forwarder, Arc::clone(&signals), limit)?;
        flows.into_iter().for_each(|flow| event_loop.attach(flow));
        let thread =
            std::thread::Builder::new().name("datagrams".to_owned()).spawn(move || event_loop.run())?;
        Ok(Self { signals, thread })
    }

    /// Makes the thread load the current routes.
    pub(crate) fn wake(&self) {
        if let Err(error) = self.signals.wake.write(1) {
            tracing::warn!(%error, "cannot wake the UDP thread");
        }
    }

    /// Joins the thread, which takes at most one batch.
    pub(crate) fn stop(self) -> Vec<DetachedFlow> {
        self.signals.stop.store(true, Ordering::Relaxed);
        self.wake();
        self.thread.join().inspect_err(|_| tracing::error!("the UDP thread panicked")).unwrap_or_default()
    }
}
