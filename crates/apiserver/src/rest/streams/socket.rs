//! WebSockets: the upgrade, and the reader and writer of an open connection.

use std::time::Duration;

use axum::body::Body;
use axum::extract::ws::{CloseFrame, Message, WebSocket, WebSocketUpgrade, close_code};
use axum::extract::{FromRequestParts, Request};
use axum::response::Response;
use bytes::Bytes;
use futures::stream::{SplitSink, SplitStream};
use futures::{SinkExt, StreamExt};
use tokio::sync::mpsc;
use xebec_api::error::ApiError;

use super::bad_request;

/// The maximum size of a message. Clients send at most one copy buffer.
const MAX_MESSAGE_BYTES: usize = 1 << 20;
/// The number of messages that are buffered in each direction.
pub(super) const CHANNEL_CAPACITY: usize = 16;
/// How long the server waits for the client's close frame.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Prepares the upgrade to a WebSocket with one of these subprotocols.
///
/// # Errors
/// The request is not a WebSocket upgrade, or offers none of the subprotocols.
pub(super) async fn upgrade(
    request: Request<Body>,
    protocols: &[&'static str],
) -> Result<WebSocketUpgrade, ApiError> {
    let (mut parts, _) = request.into_parts();
    let upgrade = WebSocketUpgrade::from_request_parts(&mut parts, &()).await;
    let upgrade = upgrade.map_err(|_| bad_request("Upgrade request required: use a WebSocket"))?;
    let upgrade = upgrade
        .max_message_size(MAX_MESSAGE_BYTES)
        .max_frame_size(MAX_MESSAGE_BYTES)
        .protocols(protocols.iter().copied());
    if upgrade.selected_protocol().is_none() {
        return Err(bad_request(format!("Sec-WebSocket-Protocol: must be one of {}", protocols.join(", "))));
    }
    Ok(upgrade)
}

/// Responds with the upgrade and serves the socket in a separate task.
pub(super) fn open<F>(
    upgrade: WebSocketUpgrade,
    serve: impl FnOnce(SocketReader, mpsc::Sender<Bytes>) -> F + Send + 'static,
) -> Response
where
    F: Future<Output = ()> + Send + 'static,
{
    upgrade.on_upgrade(move |socket: WebSocket| async move {
        let (sink, incoming) = socket.split();
        let (sender, outgoing) = mpsc::channel(CHANNEL_CAPACITY);
        let writing = tokio::spawn(write(sink, outgoing));
        serve(SocketReader(incoming), sender).await;
        // Ends once everything is written, but does not wait for a client that does not read.
        let abort = writing.abort_handle();
        if tokio::time::timeout(CLOSE_TIMEOUT, writing).await.is_err() {
            abort.abort();
        }
    })
}

/// Writes the outgoing messages, then a close frame.
async fn write(mut sink: SplitSink<WebSocket, Message>, mut outgoing: mpsc::Receiver<Bytes>) {
    while let Some(bytes) = outgoing.recv().await {
        if sink.send(Message::Binary(bytes)).await.is_err() {
            return;
        }
    }
    // Clients treat a close frame without a code as a failure. The client may already have
    // disconnected.
    let end = CloseFrame { code: close_code::NORMAL, reason: "".into() };
    let _ = sink.send(Message::Close(Some(end))).await;
}

/// Reads the client's messages.
pub(super) struct SocketReader(SplitStream<WebSocket>);

impl SocketReader {
    /// The next message, or `None` at the end. Answers pings.
    pub(super) async fn next(&mut self) -> Option<Bytes> {
        loop {
            match self.0.next().await?.ok()? {
                Message::Binary(bytes) => return Some(bytes),
                Message::Text(text) => return Some(text.into()),
                Message::Ping(_) | Message::Pong(_) => {}
                Message::Close(_) => return None,
            }
        }
    }
}
