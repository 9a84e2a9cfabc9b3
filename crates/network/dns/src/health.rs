//! Health endpoints for the node's agent.
//!
//! `/healthz` tells whether the servers run, `/readyz` whether they have a complete table. The
//! endpoints respond before there is a table, so that a server that waits for the masters is not
//! restarted.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::Router;
use axum::http::StatusCode;
use axum::routing::get;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

/// The state of the servers.
#[derive(Default)]
pub(crate) struct HealthState {
    /// The servers respond to queries.
    pub(crate) ready: AtomicBool,
    /// A server ended unexpectedly.
    pub(crate) failed: AtomicBool,
}

impl HealthState {
    fn status(is_ok: bool) -> (StatusCode, &'static str) {
        if is_ok { (StatusCode::OK, "ok") } else { (StatusCode::SERVICE_UNAVAILABLE, "no") }
    }
}

/// Serves until `stop`.
///
/// # Errors
/// The address is not available.
pub(crate) async fn serve(
    address: SocketAddr,
    health: Arc<HealthState>,
    stop: CancellationToken,
) -> io::Result<()> {
    let listener = TcpListener::bind(address).await?;
    let alive = Arc::clone(&health);
    let ready = health;
    let alive = move || std::future::ready(HealthState::status(!alive.failed.load(Ordering::Relaxed)));
    let ready = move || std::future::ready(HealthState::status(ready.ready.load(Ordering::Relaxed)));
    let router = Router::new().route("/healthz", get(alive)).route("/readyz", get(ready));
    axum::serve(listener, router).with_graceful_shutdown(stop.cancelled_owned()).await
}
