//! The upgrade to a WebSocket or to SPDY. A session sees either one as two channels of bytes.
//!
//! A session outlasts its connection for a while, so that the client's last input still reaches the pod.

mod buffer_meter;
mod websocket;

use std::pin::pin;
use std::time::Duration;

use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::future::{BoxFuture, Either};
use futures::{FutureExt, Stream, StreamExt};
use http::header::{SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_PROTOCOL, UPGRADE};
use http::{HeaderMap, HeaderName, Method, StatusCode};
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use tokio::io::AsyncWriteExt;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_util::io::ReaderStream;
use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_shares::SharePermit;

use self::buffer_meter::BufferMeter;
use super::message_encoding::MessageEncoding;
use super::spdy;
use crate::rest::forward::{header_tokens, replace};

/// The most data in a message to or from a pod. Kubernetes sends no more, and clients size their buffers for that.
pub(super) const PIECE_BYTES: usize = 32 << 10;
/// The number of messages that wait for a client to read them. No share of bytes counts them, so they are few.
const OUTPUT_CAPACITY: usize = 2;
/// The number of a client's messages that wait for a pod.
pub(super) const INPUT_CAPACITY: usize = 16;
/// How long a client may take to read the last output and to close its side.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a session may go on after its client has sent a close frame.
pub(super) const FINISH_TIMEOUT: Duration = Duration::from_mins(10);
/// How long it may go on after any other end of the connection.
pub(super) const LAST_INPUT_TIMEOUT: Duration = Duration::from_secs(1);

const SPDY: &str = "SPDY/3.1";
pub(super) const WEBSOCKET: &str = "websocket";
const SPDY_PROTOCOL_HEADER: HeaderName = HeaderName::from_static("x-stream-protocol-version");

/// The client's messages, or for SPDY its bytes in any pieces. They end when the client disconnects.
pub(super) type SocketReader = mpsc::Receiver<Bytes>;

/// The subprotocols of a stream, the preferred ones first. A WebSocket may also name none.
pub(super) struct StreamProtocols {
    pub(super) websocket: &'static [&'static str],
    pub(super) spdy: &'static [&'static str],
}

/// An upgrade that the server accepts.
#[derive(Clone)]
pub(super) struct StreamUpgrade {
    connection: OnUpgrade,
    transport: StreamTransport,
    /// The selected subprotocol, or `""`.
    pub(super) protocol: String,
}

#[derive(Clone)]
enum StreamTransport {
    WebSocket { accept_key: String, encoding: MessageEncoding, meter: BufferMeter },
    Spdy,
}

/// The socket's ends of a session's two channels.
struct SessionChannels {
    input: mpsc::Sender<Bytes>,
    output: mpsc::Receiver<Bytes>,
}

/// How a connection ended.
enum ConnectionEnd {
    /// The client said that it has sent everything.
    Closed,
    Broken,
}

/// Whether a request asks for an upgrade to this transport.
pub(super) fn requests(request: &Request, transport: &str) -> bool {
    header_tokens(request.headers(), UPGRADE.as_str()).any(|token| token.eq_ignore_ascii_case(transport))
}

/// Prepares the upgrade with one of these subprotocols. `buffers` grows with the messages of a WebSocket.
///
/// # Errors
/// The request is not an upgrade, or offers none of the subprotocols.
pub(super) fn upgrade(
    mut request: Request,
    protocols: &StreamProtocols,
    buffers: SharePermit,
) -> Result<StreamUpgrade, ApiError> {
    if requests(&request, SPDY)
        && let Some(connection) = request.extensions_mut().remove::<OnUpgrade>()
    {
        let protocol = select(request.headers(), "X-Stream-Protocol-Version", protocols.spdy)?.to_owned();
        return Ok(StreamUpgrade { connection, transport: StreamTransport::Spdy, protocol });
    }
    let protocol = match first_offered_protocol(&request) {
        "" => "",
        _ => select(request.headers(), "Sec-WebSocket-Protocol", protocols.websocket)?,
    };
    StreamUpgrade::websocket(&request, protocol, MessageEncoding::from_protocol(protocol), buffers)
}

/// The subprotocol that the client of a WebSocket prefers, or `""`.
pub(super) fn first_offered_protocol(request: &Request) -> &str {
    header_tokens(request.headers(), "sec-websocket-protocol").next().unwrap_or_default()
}

fn select(headers: &HeaderMap, header: &str, supported: &[&'static str]) -> Result<&'static str, ApiError> {
    let is_offered = |protocol: &&str| header_tokens(headers, header).any(|token| token == *protocol);
    let selected = supported.iter().copied().find(is_offered);
    selected.ok_or_else(|| bad_request(format!("{header}: must be one of {}", supported.join(", "))))
}

impl StreamUpgrade {
    /// Prepares the upgrade to a WebSocket.
    pub(super) fn websocket(
        request: &Request,
        protocol: &str,
        encoding: MessageEncoding,
        buffers: SharePermit,
    ) -> Result<Self, ApiError> {
        let refusal = || bad_request("Upgrade request required: use a WebSocket");
        if request.method() != Method::GET || !requests(request, WEBSOCKET) {
            return Err(refusal());
        }
        let connection = request.extensions().get::<OnUpgrade>().ok_or_else(refusal)?.clone();
        let key = request.headers().get(SEC_WEBSOCKET_KEY).ok_or_else(refusal)?;
        let accept_key = derive_accept_key(key.as_bytes());
        let transport = StreamTransport::WebSocket { accept_key, encoding, meter: BufferMeter::new(buffers) };
        Ok(Self { connection, transport, protocol: protocol.to_owned() })
    }

    pub(super) fn is_spdy(&self) -> bool {
        matches!(self.transport, StreamTransport::Spdy)
    }

    /// Responds with the upgrade, and runs the session in a task of its own.
    pub(super) fn open(
        self,
        session: impl FnOnce(SocketReader, mpsc::Sender<Bytes>) -> BoxFuture<'static, ()>,
    ) -> Response {
        let (input, incoming) = mpsc::channel(1);
        let (outgoing, output) = mpsc::channel(OUTPUT_CAPACITY);
        let response = self.response();
        tokio::spawn(self.run(session(incoming, outgoing), SessionChannels { input, output }));
        response
    }

    /// Like [`Self::open`], for a session that sends messages until they end or fail, or the client disconnects.
    pub(super) fn open_for_output<E: Send>(
        self,
        messages: impl Stream<Item = Result<Bytes, E>> + Send + 'static,
    ) -> Response {
        self.open(|mut incoming, outgoing| {
            let sending = async move {
                let mut messages = pin!(messages);
                while let Some(Ok(message)) = messages.next().await
                    && outgoing.send(message).await.is_ok()
                {}
            };
            let disconnected = async move { while incoming.recv().await.is_some() {} };
            futures::future::select(sending.boxed(), disconnected.boxed()).map(drop).boxed()
        })
    }

    fn response(&self) -> Response {
        let name = if self.is_spdy() { SPDY } else { WEBSOCKET };
        let mut response =
            (StatusCode::SWITCHING_PROTOCOLS, [("connection", "Upgrade"), ("upgrade", name)]).into_response();
        let headers = response.headers_mut();
        match &self.transport {
            StreamTransport::WebSocket { accept_key, .. } => {
                replace(headers, SEC_WEBSOCKET_ACCEPT, accept_key.as_bytes());
                replace(headers, SEC_WEBSOCKET_PROTOCOL, self.protocol.as_bytes());
            }
            StreamTransport::Spdy => replace(headers, SPDY_PROTOCOL_HEADER, self.protocol.as_bytes()),
        }
        response
    }

    /// Runs the session and the connection. Once one has ended, the other has a limited time.
    async fn run(self, session: BoxFuture<'static, ()>, channels: SessionChannels) {
        let Ok(connection) = self.connection.await.map(TokioIo::new) else { return };
        let serving = pin!(async move {
            match self.transport {
                StreamTransport::WebSocket { encoding, meter, .. } => {
                    websocket::serve(connection, encoding, meter, channels).await
                }
                StreamTransport::Spdy => serve_spdy(connection, channels).await,
            }
        });
        let ended = match futures::future::select(session, serving).await {
            Either::Left(((), serving)) => timeout(CLOSE_TIMEOUT, serving).await.map(drop),
            Either::Right((ConnectionEnd::Closed, session)) => timeout(FINISH_TIMEOUT, session).await,
            Either::Right((ConnectionEnd::Broken, session)) => timeout(LAST_INPUT_TIMEOUT, session).await,
        };
        if ended.is_err() {
            tracing::debug!("one side of a stream did not end in time after the other");
        }
    }
}

async fn serve_spdy(connection: TokioIo<Upgraded>, channels: SessionChannels) -> ConnectionEnd {
    let SessionChannels { input, mut output } = channels;
    let (reader, mut writer) = tokio::io::split(connection);
    let reading = async move {
        let mut pieces = ReaderStream::with_capacity(reader, spdy::DATA_BYTES);
        while let Some(Ok(piece)) = pieces.next().await {
            // Reading outlasts the session: closing with unread data resets the connection, which
            // discards the last output.
            let _ = input.send(piece).await;
        }
    };
    let writing = async move {
        while let Some(bytes) = output.recv().await {
            writer.write_all(&bytes).await?;
            writer.flush().await?;
        }
        writer.shutdown().await
    };
    tokio::select! {
        () = reading => {}
        Err(error) = writing => tracing::debug!(%error, "failed to write to a SPDY client"),
    }
    ConnectionEnd::Broken
}
