//! Carries a session's messages over a WebSocket, and ends it with a close frame that says why.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use futures::{Sink, SinkExt, Stream, StreamExt};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use tokio::io::AsyncWriteExt as _;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};

use super::buffer_meter::{BufferMeter, MeteredReader};
use super::{CLOSE_TIMEOUT, ConnectionEnd, MessageEncoding, SessionChannels};

/// The maximum size of a message, as in Kubernetes. Some clients send a whole file in one.
const MAX_MESSAGE_BYTES: usize = 32 << 20;
/// The size of a TLS record.
const READ_BUFFER_BYTES: usize = 16 << 10;
/// How long the answer to a close frame waits for the session's end. Clients take the answer to mean that their
/// file has arrived, and Python's waits 3 s for it.
const MAX_CLOSE_DELAY: Duration = Duration::from_secs(2);

/// Serves a connection until the client has closed it.
pub(super) async fn serve(
    connection: TokioIo<Upgraded>,
    encoding: MessageEncoding,
    meter: BufferMeter,
    channels: SessionChannels,
) -> ConnectionEnd {
    let SessionChannels { input, mut output } = channels;
    let (mut reader, mut writer) = tokio::io::split(connection);
    let metered = tokio::io::join(MeteredReader { reader: &mut reader, meter: meter.clone() }, &mut writer);
    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BUFFER_BYTES)
        .max_message_size(Some(MAX_MESSAGE_BYTES))
        .max_frame_size(Some(MAX_MESSAGE_BYTES));
    let (mut sink, messages) =
        WebSocketStream::from_raw_socket(metered, Role::Server, Some(config)).await.split();

    let outcome = tokio::select! {
        outcome = read_until_close(messages, encoding, &meter, input) => outcome,
        Err(error) = write_all(&mut sink, encoding, &meter, &mut output) => Err(error),
    };
    let closing = async {
        match &outcome {
            Ok(()) => {
                let _ = timeout(MAX_CLOSE_DELAY, async { while output.recv().await.is_some() {} }).await;
                // A message that still waits in the sink fails the first flush. The second sends the answer.
                let _ = sink.flush().await;
                let _ = sink.flush().await;
            }
            Err(error) => {
                tracing::debug!(%error, "a WebSocket failed");
                let _ = sink.send(refusal(error)).await;
            }
        }
    };
    let _ = timeout(CLOSE_TIMEOUT, closing).await;
    drop((sink, output));

    // Closing with unread data would reset the connection, and the client would lose the close frame.
    let draining = async {
        writer.shutdown().await?;
        tokio::io::copy(&mut reader, &mut tokio::io::sink()).await
    };
    let _ = timeout(CLOSE_TIMEOUT, draining).await;
    if outcome.is_ok() { ConnectionEnd::Closed } else { ConnectionEnd::Broken }
}

async fn read_until_close(
    mut messages: impl Stream<Item = Result<Message, Error>> + Unpin,
    encoding: MessageEncoding,
    meter: &BufferMeter,
    input: mpsc::Sender<Bytes>,
) -> Result<(), Error> {
    loop {
        match messages.next().await.ok_or(Error::ConnectionClosed)?? {
            Message::Close(_) => return Ok(()),
            Message::Ping(payload) | Message::Pong(payload) => meter.skip_control_frame(payload.len()),
            message => {
                meter.end_message();
                for piece in encoding.decode(message.into_data()) {
                    // After the session's end, reading goes on until the client's close frame.
                    let _ = input.send(piece).await;
                }
            }
        }
    }
}

async fn write_all(
    sink: &mut (impl Sink<Message, Error = Error> + Unpin),
    encoding: MessageEncoding,
    meter: &BufferMeter,
    output: &mut mpsc::Receiver<Bytes>,
) -> Result<(), Error> {
    while let Some(bytes) = output.recv().await {
        meter.count_sent(bytes.len())?;
        sink.send(encoding.encode(bytes)).await?;
    }
    // Clients treat a close frame without a code as a failure.
    sink.send(close_frame(CloseCode::Normal, "")).await
}

fn refusal(error: &Error) -> Message {
    match error {
        Error::Capacity(_) => close_frame(CloseCode::Size, "a message may have 32 MiB: send smaller ones"),
        Error::Io(cause) if cause.kind() == io::ErrorKind::QuotaExceeded => close_frame(
            CloseCode::Again,
            "your open streams and unread answers take too much memory: close some",
        ),
        _ => close_frame(CloseCode::Protocol, ""),
    }
}

fn close_frame(code: CloseCode, reason: &str) -> Message {
    Message::Close(Some(CloseFrame { code, reason: reason.into() }))
}
