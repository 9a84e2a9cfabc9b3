//! A non-blocking connection of an agent to the shim.

use std::io::{self, Read, Write};
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

use super::frame::{Frame, FrameDecoder, FrameKind, MAX_FRAME_BYTES, encode};
use super::protocol::{Response, ShimFailure};

/// If more output is pending, nothing more is read for this connection.
const MAX_PENDING_OUTPUT_BYTES: usize = 1 << 20;
/// How long an attached client may block a container's output before it is disconnected.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);

/// The container that a connection is attached to.
#[derive(Debug, Clone, Copy)]
pub(super) struct AttachedStreams {
    /// The serial number of the container.
    pub(super) serial: u64,
    /// Whether input is passed to the container's stdin.
    pub(super) stdin: bool,
}

pub(super) struct Connection {
    pub(super) stream: UnixStream,
    decoder: FrameDecoder,
    out: Vec<u8>,
    /// Whether it receives the state of the containers after every change.
    pub(super) watching: bool,
    /// The command that this connection runs.
    pub(super) exec: Option<u64>,
    /// The container that this connection is attached to.
    pub(super) attached: Option<AttachedStreams>,
    /// When the client last received data, or had no pending data.
    last_progress_at: Instant,
    /// Whether to close the connection after the pending output.
    pub(super) closing: bool,
}

impl Connection {
    pub(super) fn new(stream: UnixStream) -> io::Result<Connection> {
        stream.set_nonblocking(true)?;
        Ok(Connection {
            stream,
            decoder: FrameDecoder::default(),
            out: Vec::new(),
            watching: false,
            exec: None,
            attached: None,
            last_progress_at: Instant::now(),
            closing: false,
        })
    }

    /// Reads available data. Returns `false` at the end of the stream.
    pub(super) fn fill(&mut self) -> bool {
        let mut buffer = [0; 64 << 10];
        match self.stream.read(&mut buffer) {
            Ok(0) => false,
            Ok(read) => {
                self.decoder.push(&buffer[..read]);
                true
            }
            Err(error) => matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted),
        }
    }

    pub(super) fn next_frame(&mut self) -> io::Result<Option<Frame>> {
        self.decoder.next()
    }

    pub(super) fn send(&mut self, kind: FrameKind, payload: &[u8]) {
        if self.out.is_empty() {
            self.last_progress_at = Instant::now();
        }
        encode(kind, payload, &mut self.out);
    }

    pub(super) fn respond(&mut self, response: &Response) {
        let bytes = serde_json::to_vec(response).expect("a response has only string keys");
        if bytes.len() > MAX_FRAME_BYTES {
            return self.respond(&Response::Failed(ShimFailure::Other("the response is too large".into())));
        }
        self.send(FrameKind::Json, &bytes);
    }

    pub(super) fn pending(&self) -> usize {
        self.out.len()
    }

    /// Whether the limit for pending output is exceeded.
    pub(super) fn is_full(&self) -> bool {
        self.out.len() > MAX_PENDING_OUTPUT_BYTES
    }

    /// Whether the output is full and the client does not read.
    pub(super) fn is_stalled(&self) -> bool {
        self.is_full() && self.last_progress_at.elapsed() > STALL_TIMEOUT
    }

    /// Sends the exit code of the command or container, and closes the connection.
    pub(super) fn exit(&mut self, code: i32) {
        self.respond(&Response::Exit(code));
        self.closing = true;
        self.exec = None;
        self.attached = None;
    }

    /// Writes pending output. Returns `false` if the client has disconnected.
    pub(super) fn flush(&mut self) -> bool {
        while !self.out.is_empty() {
            match self.stream.write(&self.out) {
                Ok(written) => {
                    self.out.drain(..written);
                    self.last_progress_at = Instant::now();
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return true,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(_) => return false,
            }
        }
        true
    }
}
