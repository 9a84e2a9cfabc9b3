//! The SPDY streams of one port-forward.
//!
//! The session ends when the client leaves, when a frame is malformed, or when the user loses
//! the permission to connect.

use std::collections::HashMap;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use tokio::sync::mpsc;
use tokio::task::{AbortHandle, JoinSet};
use xebec_rpc::v1::port_forward_request::Message;

use super::super::socket::{INPUT_CAPACITY, SocketReader};
use super::super::spdy::{self, Frame, FrameError, HeaderError, Inflater};
use super::relay;
use crate::pod_streams::PodPorts;

/// The maximum number of open streams of a client. A connection has two.
const MAX_STREAMS: usize = 2000;
/// How long the session waits for the client to read the final errors.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);
/// The status codes `PROTOCOL_ERROR` and `REFUSED_STREAM` of RST_STREAM.
const PROTOCOL_ERROR: u32 = 1;
const REFUSED_STREAM: u32 = 3;

/// Why a session ends early.
#[derive(Debug, thiserror::Error)]
enum SessionError {
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error(transparent)]
    Headers(#[from] HeaderError),
    #[error("the client disconnected")]
    Disconnected,
}

/// The streams of a session.
enum SessionStream {
    /// The error stream of a request.
    Error { request: String },
    /// A data stream. Its data goes to the connection, which reports errors on the `errors` stream.
    Data { sender: mpsc::Sender<Message>, errors: u32, connection: AbortHandle },
}

struct PortForwardSession {
    ports: PodPorts,
    outgoing: mpsc::Sender<Bytes>,
    inflater: Inflater,
    replied: bool,
    streams: HashMap<u32, SessionStream>,
    connections: JoinSet<[u32; 2]>,
}

/// Serves a session until it ends, and then closes its connections.
pub(super) async fn run(ports: PodPorts, mut incoming: SocketReader, outgoing: mpsc::Sender<Bytes>) {
    let watched_ports = ports.clone();
    let mut session = PortForwardSession {
        ports,
        outgoing,
        inflater: Inflater::new(),
        replied: false,
        streams: HashMap::new(),
        connections: JoinSet::new(),
    };
    let mut buffer = BytesMut::new();
    loop {
        let message = tokio::select! {
            message = incoming.recv() => message,
            Some(ended) = session.connections.join_next() => {
                for stream in ended.into_iter().flatten() {
                    session.streams.remove(&stream);
                }
                continue;
            }
            () = watched_ports.permission_lost() => return session.report_close_reason().await,
        };
        let Some(message) = message else { return };
        buffer.extend_from_slice(&message);
        if let Err(error) = session.handle_frames(&mut buffer).await {
            tracing::debug!(detail = error.to_string(), "a port-forward ended");
            return;
        }
    }
}

impl PortForwardSession {
    /// Each connection reports the reason when it ends. The session waits only briefly for clients that
    /// do not read.
    async fn report_close_reason(&mut self) {
        let ended = async { while self.connections.join_next().await.is_some() {} };
        if tokio::time::timeout(DRAIN_TIMEOUT, ended).await.is_err() {
            tracing::debug!("timed out sending the close reason to a port-forward client");
        }
    }

    async fn handle_frames(&mut self, buffer: &mut BytesMut) -> Result<(), SessionError> {
        while let Some(frame) = spdy::decode(buffer)? {
            self.on_frame(frame).await?;
        }
        Ok(())
    }

    async fn on_frame(&mut self, frame: Frame) -> Result<(), SessionError> {
        match frame {
            Frame::SynStream { stream, headers, fin } => self.open(stream, &headers, fin).await,
            Frame::Headers { headers } => Ok(self.inflater.headers(&headers).map(drop)?),
            Frame::Data { stream, data, fin } => {
                self.forward_data(stream, data, fin).await;
                Ok(())
            }
            Frame::RstStream { stream } => self.reset(stream).await,
            Frame::Ping { id } => self.send(spdy::ping(id)).await,
            Frame::GoAway => Ok(()),
        }
    }

    async fn send(&self, frame: Bytes) -> Result<(), SessionError> {
        self.outgoing.send(frame).await.map_err(|_| SessionError::Disconnected)
    }

    async fn open(&mut self, stream: u32, headers: &[u8], fin: bool) -> Result<(), SessionError> {
        let headers = self.inflater.headers(headers)?;
        if self.streams.len() >= MAX_STREAMS || self.streams.contains_key(&stream) {
            return self.send(spdy::rst_stream(stream, REFUSED_STREAM)).await;
        }
        let request = headers.get("requestid").to_owned();
        match (headers.get("streamtype"), headers.get("port").parse::<u16>(), self.error_stream(&request)) {
            ("error", ..) => {
                self.accept(stream).await?;
                self.streams.insert(stream, SessionStream::Error { request });
            }
            ("data", Ok(port), Some(errors)) => {
                // Go's client drops what arrives on a stream before the reply, even its end.
                self.accept(stream).await?;
                self.connect(stream, errors, port, fin);
            }
            _ => self.send(spdy::rst_stream(stream, PROTOCOL_ERROR)).await?,
        }
        Ok(())
    }

    async fn accept(&mut self, stream: u32) -> Result<(), SessionError> {
        let block = spdy::empty_headers(!std::mem::replace(&mut self.replied, true));
        self.send(spdy::syn_reply(stream, &block)).await
    }

    fn error_stream(&self, requested: &str) -> Option<u32> {
        let matches_request = |stream: &SessionStream| matches!(stream, SessionStream::Error { request } if request == requested);
        self.streams.iter().find(|(_, stream)| matches_request(stream)).map(|(id, _)| *id)
    }

    fn connect(&mut self, data: u32, errors: u32, port: u16, fin: bool) {
        let (sender, input) = mpsc::channel(INPUT_CAPACITY);
        if fin {
            // The channel is empty, so this cannot fail.
            let _ = sender.try_send(Message::Closed(true));
        }
        let serving = relay::serve(self.ports.clone(), port, [data, errors], input, self.outgoing.clone());
        let connection = self.connections.spawn(serving);
        self.streams.insert(data, SessionStream::Data { sender, errors, connection });
    }

    /// The client resets a stream. Resetting the data stream ends the connection, and the client
    /// expects an empty error stream.
    async fn reset(&mut self, stream: u32) -> Result<(), SessionError> {
        let Some(SessionStream::Data { errors, connection, .. }) = self.streams.remove(&stream) else {
            return Ok(());
        };
        connection.abort();
        match self.streams.remove(&errors) {
            Some(_) => self.send(spdy::data(errors, &[], true)).await,
            None => Ok(()),
        }
    }

    /// Forwards data to a stream. Drops it if the stream is closed or accepts no data.
    async fn forward_data(&mut self, stream: u32, data: Bytes, fin: bool) {
        let Some(SessionStream::Data { sender, .. }) = self.streams.get(&stream) else { return };
        let messages =
            [(!data.is_empty()).then_some(Message::Data(data)), fin.then_some(Message::Closed(true))];
        for message in messages.into_iter().flatten() {
            if sender.send(message).await.is_err() {
                return;
            }
        }
    }
}
