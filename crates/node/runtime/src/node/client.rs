//! A client for the socket of a shim.

use std::fs::File;
use std::io;
use std::path::Path;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};

use crate::RuntimeError;
use crate::descriptor_path::descriptor_path;
use crate::shim::frame::{Frame, FrameDecoder, FrameKind, MAX_FRAME_BYTES, encode};
use crate::shim::protocol::{Request, RequestEnvelope, Response, SOCKET};

/// The timeout for responses. Starting a container takes longest. On a slow disk, it can succeed
/// after the timeout.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// A connection to a shim. It is closed when both halves are dropped.
pub(super) struct ShimConnection {
    pub(super) sender: ShimSender,
    pub(super) receiver: ShimReceiver,
}

/// The sending half.
pub(super) struct ShimSender {
    pod_uid: String,
    stream: OwnedWriteHalf,
}

/// The receiving half.
pub(super) struct ShimReceiver {
    pod_uid: String,
    stream: OwnedReadHalf,
    decoder: FrameDecoder,
}

impl ShimConnection {
    /// Connects to the shim whose directory is `dir`.
    pub(super) async fn open(pod_uid: &str, dir: &Path) -> Result<ShimConnection, RuntimeError> {
        let fail = |error: io::Error| shim_error(pod_uid, &format!("connecting: {error}"));
        // Connects through the directory's descriptor, since the path can exceed the length limit
        // of socket addresses.
        let dir = File::open(dir).map_err(fail)?;
        let stream = UnixStream::connect(descriptor_path(&dir).join(SOCKET)).await.map_err(fail)?;
        let (reader, writer) = stream.into_split();
        let pod_uid = pod_uid.to_owned();
        Ok(ShimConnection {
            sender: ShimSender { pod_uid: pod_uid.clone(), stream: writer },
            receiver: ShimReceiver { pod_uid, stream: reader, decoder: FrameDecoder::default() },
        })
    }

    /// Sends a request and waits for the response. Returns a failure response as an error.
    pub(super) async fn call(&mut self, request: &Request) -> Result<Response, RuntimeError> {
        self.sender.send(request).await?;
        let frame = match tokio::time::timeout(RESPONSE_TIMEOUT, self.receiver.receive()).await {
            Ok(received) => received?,
            Err(_) => return Err(RuntimeError::NoAnswer { pod_uid: self.receiver.pod_uid.clone() }),
        };
        match frame {
            Some(frame) => self.receiver.parse_response(&frame),
            None => Err(self.receiver.error("connection closed unexpectedly")),
        }
    }

    pub(super) fn unexpected(&self, response: &Response) -> RuntimeError {
        self.receiver.error(&format!("unexpected response: {response:?}"))
    }
}

impl ShimSender {
    pub(super) async fn send(&mut self, request: &Request) -> Result<(), RuntimeError> {
        let envelope = RequestEnvelope { version: request.min_version(), request: request.clone() };
        let bytes = serde_json::to_vec(&envelope).expect("a request has only string keys");
        self.send_frame(FrameKind::Json, &bytes).await
    }

    pub(super) async fn send_frame(&mut self, kind: FrameKind, payload: &[u8]) -> Result<(), RuntimeError> {
        if payload.len() > MAX_FRAME_BYTES {
            return Err(RuntimeError::Invalid(format!(
                "the container's settings take more than {} MiB: shorten its variables, command and mounts",
                MAX_FRAME_BYTES >> 20
            )));
        }
        let mut bytes = Vec::new();
        encode(kind, payload, &mut bytes);
        let written = self.stream.write_all(&bytes).await;
        written.map_err(|error| shim_error(&self.pod_uid, &format!("writing: {error}")))
    }
}

impl ShimReceiver {
    /// Returns the next frame, or `None` at the end. Cancel-safe.
    pub(super) async fn receive(&mut self) -> Result<Option<Frame>, RuntimeError> {
        loop {
            let next = self.decoder.next().map_err(|error| self.error(&error.to_string()))?;
            if next.is_some() {
                return Ok(next);
            }
            let mut buffer = vec![0; 64 << 10];
            match self.stream.read(&mut buffer).await {
                Ok(0) => return Ok(None),
                Ok(read) => self.decoder.push(&buffer[..read]),
                Err(error) => return Err(self.error(&format!("reading: {error}"))),
            }
        }
    }

    /// Parses a frame as a response.
    pub(super) fn parse_response(&self, frame: &Frame) -> Result<Response, RuntimeError> {
        match serde_json::from_slice(&frame.payload) {
            Ok(Response::Failed(failure)) => Err(failure.into_error(&self.pod_uid)),
            Ok(response) => Ok(response),
            Err(error) => Err(self.error(&format!("invalid response: {error}"))),
        }
    }

    fn error(&self, message: &str) -> RuntimeError {
        shim_error(&self.pod_uid, message)
    }
}

pub(super) fn shim_error(pod_uid: &str, message: &str) -> RuntimeError {
    RuntimeError::Shim { pod_uid: pod_uid.to_owned(), message: message.to_owned() }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[tokio::test]
    async fn request_beyond_the_frame_limit_is_an_error() {
        let (near, _far) = UnixStream::pair().expect("a socket pair");
        let mut sender = ShimSender { pod_uid: "u1".into(), stream: near.into_split().1 };
        // JSON takes six bytes for this character.
        let command = vec!["\u{1}".repeat(MAX_FRAME_BYTES / 5)];
        let request = Request::Exec { id: "web.0".into(), command, stdin: false, tty: false, size: None };
        let refused = sender.send(&request).await;
        assert_matches!(refused, Err(RuntimeError::Invalid(_)), "{refused:?}");
        sender.send(&Request::CloseStdin).await.expect("the connection stays usable");
    }
}
