//! The upgrade to a WebSocket or to SPDY. A session sees either one as two channels of bytes.

use std::future::ready;
use std::time::Duration;

use axum::extract::ws::{CloseFrame, Message, WebSocket, WebSocketUpgrade, close_code};
use axum::extract::{FromRequestParts, Request};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::future::{BoxFuture, join};
use futures::stream::BoxStream;
use futures::{FutureExt, SinkExt, StreamExt};
use http::StatusCode;
use http::header::{SEC_WEBSOCKET_PROTOCOL, UPGRADE};
use http::request::Parts;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use tokio::io::AsyncWriteExt;
use tokio::sync::mpsc;
use tokio_util::io::ReaderStream;
use xebec_api::error::{ApiError, bad_request};

use super::message_encoding::MessageEncoding;
use super::spdy;
use crate::rest::forward::header_tokens;

/// The maximum size of a message. Clients send at most one copy buffer.
const MAX_MESSAGE_BYTES: usize = 1 << 20;
/// The number of messages that wait for a client to read them. No share of bytes counts them, so they are few.
const OUTPUT_CAPACITY: usize = 2;
/// The number of a client's messages that wait for a pod.
pub(super) const INPUT_CAPACITY: usize = 16;
/// How long a client may take to read the last output and to close its side.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(30);
const SPDY: &str = "SPDY/3.1";
const SPDY_PROTOCOL_HEADER: &str = "x-stream-protocol-version";

/// The client's messages, or for SPDY its bytes in any pieces. They end when the client disconnects.
pub(super) type SocketReader = mpsc::Receiver<Bytes>;

/// The subprotocols of a stream, the preferred ones first. A WebSocket may also name none.
pub(super) struct StreamProtocols {
    pub(super) websocket: &'static [&'static str],
    pub(super) spdy: &'static [&'static str],
}

/// An upgrade that the server accepts.
pub(super) struct StreamUpgrade {
    transport: StreamTransport,
    /// The selected subprotocol, or `""`.
    pub(super) protocol: &'static str,
}

enum StreamTransport {
    WebSocket(Box<WebSocketUpgrade>),
    Spdy(OnUpgrade),
}

/// A session, and the socket's ends of its two channels.
struct SessionEnds {
    session: BoxFuture<'static, ()>,
    input: mpsc::Sender<Bytes>,
    output: mpsc::Receiver<Bytes>,
}

/// Whether a request asks for an upgrade to this transport.
pub(super) fn requests(request: &Request, transport: &str) -> bool {
    header_tokens(request.headers(), UPGRADE.as_str()).any(|token| token.eq_ignore_ascii_case(transport))
}

/// Prepares the upgrade with one of these subprotocols.
///
/// # Errors
/// The request is not an upgrade, or offers none of the subprotocols.
pub(super) async fn upgrade(
    request: Request,
    protocols: &StreamProtocols,
) -> Result<StreamUpgrade, ApiError> {
    let is_spdy = requests(&request, SPDY);
    let (mut parts, _) = request.into_parts();
    if is_spdy && let Some(upgrade) = parts.extensions.remove::<OnUpgrade>() {
        let protocol = select(&parts, "X-Stream-Protocol-Version", protocols.spdy)?;
        return Ok(StreamUpgrade { transport: StreamTransport::Spdy(upgrade), protocol });
    }
    let upgrade = WebSocketUpgrade::from_request_parts(&mut parts, &()).await;
    let upgrade = upgrade.map_err(|_| bad_request("Upgrade request required: use a WebSocket"))?;
    let names_none = header_tokens(&parts.headers, SEC_WEBSOCKET_PROTOCOL.as_str()).next().is_none();
    let protocol =
        if names_none { "" } else { select(&parts, "Sec-WebSocket-Protocol", protocols.websocket)? };
    let upgrade =
        upgrade.max_message_size(MAX_MESSAGE_BYTES).max_frame_size(MAX_MESSAGE_BYTES).protocols([protocol]);
    Ok(StreamUpgrade { transport: StreamTransport::WebSocket(Box::new(upgrade)), protocol })
}

fn select(parts: &Parts, header: &str, supported: &[&'static str]) -> Result<&'static str, ApiError> {
    let is_offered = |protocol: &&str| header_tokens(&parts.headers, header).any(|token| token == *protocol);
    let selected = supported.iter().copied().find(is_offered);
    selected.ok_or_else(|| bad_request(format!("{header}: must be one of {}", supported.join(", "))))
}

impl StreamUpgrade {
    pub(super) fn is_spdy(&self) -> bool {
        matches!(self.transport, StreamTransport::Spdy(_))
    }

    /// Responds with the upgrade, and runs the session in a task that ends with the connection.
    pub(super) fn open(
        self,
        session: impl FnOnce(SocketReader, mpsc::Sender<Bytes>) -> BoxFuture<'static, ()>,
    ) -> Response {
        let (input, incoming) = mpsc::channel(1);
        let (outgoing, output) = mpsc::channel(OUTPUT_CAPACITY);
        self.respond(SessionEnds { session: session(incoming, outgoing), input, output })
    }

    fn respond(self, ends: SessionEnds) -> Response {
        match self.transport {
            StreamTransport::WebSocket(upgrade) => {
                let encoding = MessageEncoding::from_protocol(self.protocol);
                upgrade.on_upgrade(move |socket| serve_websocket(socket, encoding, ends))
            }
            StreamTransport::Spdy(upgrade) => {
                tokio::spawn(serve_spdy(upgrade, ends));
                let headers =
                    [("connection", "Upgrade"), ("upgrade", SPDY), (SPDY_PROTOCOL_HEADER, self.protocol)];
                (StatusCode::SWITCHING_PROTOCOLS, headers).into_response()
            }
        }
    }
}

async fn serve_websocket(socket: WebSocket, encoding: MessageEncoding, ends: SessionEnds) {
    let (mut sink, messages) = socket.split();
    let mut output = ends.output;
    let messages = messages
        .scan((), |(), message| ready(message.ok().filter(|message| !matches!(message, Message::Close(_)))))
        .filter_map(move |message| ready(encoding.decode(message)));
    let writing = async move {
        while let Some(bytes) = output.recv().await {
            sink.send(encoding.encode(bytes)).await?;
        }
        // Clients treat a close frame without a code as a failure.
        sink.send(Message::Close(Some(CloseFrame { code: close_code::NORMAL, reason: "".into() }))).await
    };
    run(ends.session, messages.boxed(), ends.input, writing.map(drop).boxed()).await;
}

async fn serve_spdy(upgrade: OnUpgrade, ends: SessionEnds) {
    let Ok(connection) = upgrade.await else { return };
    let (reader, mut writer) = tokio::io::split(TokioIo::new(connection));
    let mut output = ends.output;
    let pieces = ReaderStream::with_capacity(reader, spdy::DATA_BYTES).filter_map(|piece| ready(piece.ok()));
    let writing = async move {
        while let Some(bytes) = output.recv().await {
            writer.write_all(&bytes).await?;
            writer.flush().await?;
        }
        writer.shutdown().await
    };
    run(ends.session, pieces.boxed(), ends.input, writing.map(drop).boxed()).await;
}

/// Runs until both sides have closed, but does not wait long for the client once the session has ended.
async fn run(
    session: BoxFuture<'static, ()>,
    mut messages: BoxStream<'static, Bytes>,
    input: mpsc::Sender<Bytes>,
    writing: BoxFuture<'static, ()>,
) {
    let reading = async move {
        while let Some(message) = messages.next().await {
            // Reading outlasts the session: closing with unread data resets the connection, which
            // discards the last output.
            let _ = input.send(message).await;
        }
    };
    tokio::select! {
        _ = join(reading, writing) => {}
        () = session.then(|()| tokio::time::sleep(CLOSE_TIMEOUT)) => {}
    }
}
