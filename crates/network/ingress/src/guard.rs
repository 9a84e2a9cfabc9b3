//! Filters a client's bytes before hyper reads them.
//!
//! The guard parses the framing of HTTP/1 by itself, and passes on only complete, unambiguous heads
//! and well-formed bodies. After a refusal it passes on nothing more: hyper sees the end of the
//! stream and finishes the responses it owes, then the connection sends the refusal and closes.
//!
//! States (`FramingState`):
//! - `Head`: waits for a complete request head.
//! - `Length`, `Chunked`: passes on a body.
//! - `AwaitingUpgrade`: the client asked for an upgrade, and the endpoint has not decided yet.
//! - `Passthrough`: passes on everything, for HTTP/2 and WebSockets.
//! - `Ended`: passes on nothing more.

mod chunk_parser;
mod connection_state;
#[cfg(feature = "fuzz")]
pub(crate) mod fuzz;
pub(crate) mod head;
mod raw_target;

use std::io::{self, IoSlice};
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf as _, BytesMut};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep_until};

use crate::downstream::transport::{Transport, has_negotiated_http2};
use crate::downstream::write_timeout::WriteTimeout;
use crate::guard::chunk_parser::{ChunkParser, InvalidChunks};
use crate::guard::head::{BodyFraming, HeadScanner, RequestHead, RequestRejection, ScanResult};
use crate::short_writes::poll_write_joined;
pub(crate) use connection_state::{ConnectionState, RunningRequest};

/// How long a head may take after its first byte, and how long a new connection may wait before it.
pub(crate) const HEAD_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a connection may wait for its next request.
pub(crate) const IDLE_TIMEOUT: Duration = Duration::from_secs(75);
/// The maximum number of empty lines before a head. Old clients send one after a body, which servers should
/// tolerate (RFC 9112, section 2.2).
const MAX_EMPTY_LINES: u8 = 16;
/// The size of a read while waiting for a head.
const READ_BYTES: usize = 2048;
const EMPTY_LINE: &[u8] = b"\r\n";

/// The position in the stream.
#[derive(Debug)]
enum FramingState {
    Head(HeadScanner),
    /// In a body with this many bytes left.
    Length(u64),
    Chunked(ChunkParser),
    /// The client asked for an upgrade, and the protocol of its next bytes is not decided.
    AwaitingUpgrade,
    /// No longer HTTP/1: everything passes.
    Passthrough,
    Ended,
}

/// A client connection that hyper reads through the guard.
pub(crate) struct RequestGuard {
    io: Transport,
    /// Received bytes that were not passed on yet.
    inbox: BytesMut,
    /// How many of them may be passed on.
    verified: usize,
    state: FramingState,
    /// Whether [`FramingState::AwaitingUpgrade`] follows this body.
    upgrade: bool,
    shared: Arc<ConnectionState>,
    rejection: Option<RequestRejection>,
    /// When to give up on the current head.
    deadline: Instant,
    /// The deadline before the first byte of the head. It is restored after an empty line, so that
    /// empty lines gain no time.
    idle_deadline: Instant,
    /// Empty lines before the current head.
    empty_lines: u8,
    /// Fires at or before the deadline, and is not reset for each request.
    timer: Pin<Box<Sleep>>,
    write_timeout: WriteTimeout,
}

impl RequestGuard {
    pub(crate) fn new(io: Transport) -> Self {
        let deadline = Instant::now() + HEAD_TIMEOUT;
        Self {
            io,
            inbox: BytesMut::new(),
            verified: 0,
            state: FramingState::Head(HeadScanner::default()),
            upgrade: false,
            shared: Arc::default(),
            rejection: None,
            deadline,
            idle_deadline: deadline,
            empty_lines: 0,
            timer: Box::pin(sleep_until(deadline)),
            write_timeout: WriteTimeout::default(),
        }
    }

    pub(crate) fn shared(&self) -> &Arc<ConnectionState> {
        &self.shared
    }

    /// Why the guard refused the client's data, if it did.
    pub(crate) fn rejection(&self) -> Option<RequestRejection> {
        self.rejection
    }

    /// Whether there is unread data, or more to come for the current request.
    pub(crate) fn has_unread_data(&self) -> bool {
        let in_body = match &self.state {
            FramingState::Length(remaining) => *remaining > 0,
            FramingState::Chunked(chunks) => !chunks.is_done(),
            FramingState::Head(_)
            | FramingState::AwaitingUpgrade
            | FramingState::Passthrough
            | FramingState::Ended => false,
        };
        in_body || !self.inbox.is_empty()
    }

    /// Passes on everything from now on, `before` first.
    pub(crate) fn pass_everything(&mut self, before: &[u8]) {
        let mut inbox = BytesMut::from(before);
        inbox.extend_from_slice(&self.inbox);
        self.inbox = inbox;
        self.verified = 0;
        self.state = FramingState::Passthrough;
    }

    /// Waits for the first head, and returns whether it is the HTTP/2 preface. A client that
    /// negotiated HTTP/2 over TLS must use it, with the same timeout.
    pub(crate) async fn is_http2(&mut self) -> bool {
        std::future::poll_fn(|context| self.poll_head(context)).await;
        let is_http2 = matches!(self.state, FramingState::Passthrough);
        if has_negotiated_http2(&self.io)
            && matches!(self.state, FramingState::Length(_) | FramingState::Chunked(_))
        {
            self.verified = 0;
            self.refuse(RequestRejection {
                status: 400,
                reason: "HTTP/1 request on a connection that negotiated HTTP/2",
            });
        }
        is_http2
    }

    /// Ready when the state is no longer `Head`.
    fn poll_head(&mut self, context: &mut Context<'_>) -> Poll<()> {
        while let FramingState::Head(scanner) = &mut self.state {
            match scanner.scan(&self.inbox) {
                ScanResult::EmptyLine => self.skip_line(),
                ScanResult::Request(head) => self.start_body(head),
                ScanResult::Http2 => self.state = FramingState::Passthrough,
                ScanResult::Refused(rejection) => self.refuse(rejection),
                ScanResult::Partial => match self.poll_fill(context) {
                    Poll::Ready(Ok(read)) if read > 0 => {}
                    Poll::Ready(_) => self.state = FramingState::Ended,
                    Poll::Pending => ready!(self.poll_deadline(context)),
                },
            }
        }
        Poll::Ready(())
    }

    /// Skips an empty line without passing it on.
    fn skip_line(&mut self) {
        self.inbox.advance(EMPTY_LINE.len());
        self.empty_lines += 1;
        if self.empty_lines > MAX_EMPTY_LINES {
            return self
                .refuse(RequestRejection { status: 400, reason: "too many empty lines before the request" });
        }
        if self.inbox.is_empty() {
            self.deadline = self.idle_deadline;
        }
        self.state = FramingState::Head(HeadScanner::default());
    }

    fn start_body(&mut self, head: RequestHead) {
        self.empty_lines = 0;
        if let Some(digit) = head.later_version {
            self.inbox[digit] = b'1';
        }
        self.verified = head.len + raw_target::encode_target(&mut self.inbox);
        self.upgrade = head.upgrade;
        if head.upgrade {
            self.shared.request_upgrade();
        }
        self.state = match head.body {
            BodyFraming::Length(length) => FramingState::Length(length),
            BodyFraming::Chunked => FramingState::Chunked(ChunkParser::new()),
        };
    }

    fn refuse(&mut self, rejection: RequestRejection) {
        self.rejection = Some(rejection);
        self.state = FramingState::Ended;
    }

    /// There is no timeout while requests are running, as the client waits for us then.
    fn poll_deadline(&mut self, context: &mut Context<'_>) -> Poll<()> {
        loop {
            ready!(self.timer.as_mut().poll(context));
            let now = Instant::now();
            if self.shared.has_running_requests() {
                self.deadline = now + IDLE_TIMEOUT;
            }
            if self.deadline <= now {
                break;
            }
            self.timer.as_mut().reset(self.deadline);
        }
        if self.inbox.is_empty() {
            self.state = FramingState::Ended;
        } else {
            self.refuse(RequestRejection { status: 408, reason: "timed out reading the request head" });
        }
        Poll::Ready(())
    }

    /// Reads into the inbox.
    fn poll_fill(&mut self, context: &mut Context<'_>) -> Poll<io::Result<usize>> {
        let mut scratch = [MaybeUninit::uninit(); READ_BYTES];
        let mut buffer = ReadBuf::uninit(&mut scratch);
        ready!(Pin::new(&mut self.io).poll_read(context, &mut buffer))?;
        let read = buffer.filled().len();
        if self.inbox.is_empty() && read > 0 && matches!(self.state, FramingState::Head(_)) {
            self.idle_deadline = self.deadline;
            self.set_deadline(Instant::now() + HEAD_TIMEOUT);
        }
        self.inbox.extend_from_slice(buffer.filled());
        Poll::Ready(Ok(read))
    }

    fn set_deadline(&mut self, deadline: Instant) {
        self.deadline = deadline;
        // The timer checks for a later deadline when it fires. An earlier one needs a reset.
        if self.deadline < self.timer.deadline() {
            self.timer.as_mut().reset(self.deadline);
        }
    }

    /// The request is complete: prepares for the next one.
    fn finish_request(&mut self) {
        self.state = if std::mem::take(&mut self.upgrade) {
            FramingState::AwaitingUpgrade
        } else {
            FramingState::Head(HeadScanner::default())
        };
        let now = Instant::now();
        self.idle_deadline = now + IDLE_TIMEOUT;
        let wait = if self.inbox.is_empty() { IDLE_TIMEOUT } else { HEAD_TIMEOUT };
        self.set_deadline(now + wait);
    }

    /// Passes verified bytes on.
    fn copy_verified(&mut self, buffer: &mut ReadBuf<'_>) {
        let take = self.verified.min(buffer.remaining());
        buffer.put_slice(&self.inbox[..take]);
        self.inbox.advance(take);
        self.verified -= take;
    }

    /// Makes progress towards verified bytes. Ready if there are some, or if the stream has ended.
    fn poll_step(
        &mut self,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<ReadStep>> {
        match &mut self.state {
            FramingState::Head(_) => {
                ready!(self.poll_head(context));
                // The HTTP/2 preface is only valid at the start of a connection, which `is_http2`
                // has read.
                if matches!(self.state, FramingState::Passthrough) {
                    self.refuse(RequestRejection {
                        status: 400,
                        reason: "HTTP/2 preface on an HTTP/1 connection",
                    });
                }
            }
            FramingState::Length(0) => self.finish_request(),
            FramingState::Length(remaining)
                if self.inbox.is_empty() && *remaining >= buffer.remaining() as u64 =>
            {
                let before = buffer.filled().len();
                ready!(Pin::new(&mut self.io).poll_read(context, buffer))?;
                *remaining -= (buffer.filled().len() - before) as u64;
                return Poll::Ready(Ok(ReadStep::Done));
            }
            FramingState::Length(_) | FramingState::Chunked(_) if self.inbox.is_empty() => {
                if ready!(self.poll_fill(context))? == 0 {
                    return Poll::Ready(Ok(ReadStep::Done));
                }
            }
            FramingState::Length(remaining) => {
                self.verified = usize::try_from(*remaining).unwrap_or(usize::MAX).min(self.inbox.len());
                *remaining -= self.verified as u64;
            }
            FramingState::Chunked(chunks) if chunks.is_done() => self.finish_request(),
            FramingState::Chunked(chunks) => match chunks.advance(&self.inbox) {
                Ok(verified) => self.verified = verified,
                Err(InvalidChunks) => {
                    self.state = FramingState::Ended;
                    let reason = "malformed chunked body";
                    return Poll::Ready(Err(io::Error::new(io::ErrorKind::InvalidData, reason)));
                }
            },
            FramingState::AwaitingUpgrade => ready!(self.poll_upgrade(context))?,
            FramingState::Passthrough if self.inbox.is_empty() => {
                ready!(Pin::new(&mut self.io).poll_read(context, buffer))?;
                return Poll::Ready(Ok(ReadStep::Done));
            }
            FramingState::Passthrough => self.verified = self.inbox.len(),
            FramingState::Ended => {
                // hyper aborts running requests at the end of the stream, so wait for them first.
                if self.rejection.is_some() {
                    ready!(self.shared.poll_idle(context));
                }
                return Poll::Ready(Ok(ReadStep::Done));
            }
        }
        Poll::Ready(Ok(ReadStep::Continue))
    }

    /// Waits until the upgrade is decided. Only reports the end of the stream.
    fn poll_upgrade(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.shared.is_upgrade_refused() {
            self.state = FramingState::Head(HeadScanner::default());
            return Poll::Ready(Ok(()));
        }
        if !self.inbox.is_empty() {
            // hyper polls again after its response.
            return Poll::Pending;
        }
        if ready!(self.poll_fill(context))? == 0 {
            self.state = FramingState::Ended;
            return Poll::Ready(Ok(()));
        }
        Poll::Pending
    }
}

/// The result of a step.
enum ReadStep {
    /// The read is complete. An empty buffer means the end of the stream.
    Done,
    /// Another step is needed.
    Continue,
}

impl AsyncRead for RequestGuard {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        loop {
            if self.verified > 0 {
                self.copy_verified(buffer);
                return Poll::Ready(Ok(()));
            }
            if let ReadStep::Done = ready!(self.poll_step(context, buffer))? {
                return Poll::Ready(Ok(()));
            }
        }
    }
}

impl AsyncWrite for RequestGuard {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let guard = self.get_mut();
        let written = Pin::new(&mut guard.io).poll_write(context, bytes);
        guard.write_timeout.check(context, written)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let guard = self.get_mut();
        let written = poll_write_joined(Pin::new(&mut guard.io), context, slices);
        guard.write_timeout.check(context, written)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let guard = self.get_mut();
        let flushed = Pin::new(&mut guard.io).poll_flush(context);
        guard.write_timeout.check(context, flushed)
    }

    /// TLS sends a closing message first.
    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let guard = self.get_mut();
        let ended = Pin::new(&mut guard.io).poll_shutdown(context);
        guard.write_timeout.check(context, ended)
    }
}
