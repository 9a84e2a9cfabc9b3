//! Pod streams over REST: `log` is a plain response or a WebSocket; `exec`, `attach` and `portforward`
//! are WebSockets or SPDY. Watches borrow the WebSocket.
//!
//! [`crate::pod_streams`] authorizes the user and finds the node. The stream is opened before the
//! response is sent, so that a refusal has an HTTP code and a `Status`.

mod channels;
mod log;
mod message_encoding;
mod port_forward;
mod process;
mod socket;
mod spdy;
mod spdy_channels;
mod watch_socket;

use std::sync::Arc;

use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use xebec_apimachinery::error::ApiError;

#[cfg(feature = "fuzz")]
pub use self::spdy::fuzz::check_spdy;
pub(super) use self::watch_socket::WatchSocket;
use super::Query;
use crate::{ApiServer, RequestContext, Target};

/// The stream subresources of pods.
pub(super) const SUBRESOURCES: [&str; 4] = ["log", "exec", "attach", "portforward"];

/// A request for a stream. It is not authorized yet, because the verb depends on the stream.
pub(super) struct StreamRequest {
    /// The context of the user.
    pub(super) context: RequestContext,
    /// The pod and one of [`SUBRESOURCES`].
    pub(super) target: Target,
    /// The query, such as `container`, `follow`, and `command` once for each word.
    pub(super) query: Query,
    /// The request, for the upgrade.
    pub(super) request: Request<Body>,
}

/// Serves a stream.
pub(super) async fn serve(server: &Arc<ApiServer>, stream: StreamRequest) -> Result<Response, ApiError> {
    match stream.target.subresource.as_str() {
        "log" => log::serve(server, stream).await,
        "portforward" => port_forward::serve(server, stream).await,
        _ => process::serve(server, stream).await,
    }
}
