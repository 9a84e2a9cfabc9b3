//! A gRPC request body whose first message must arrive before a deadline.
//!
//! The body holds the sender's slot until that message is complete. Later messages of a client
//! stream have no deadline.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::Error;
use axum::body::{Body, Bytes, HttpBody};
use hyper::body::{Frame, SizeHint};
use tokio::time::{Instant, Sleep, sleep_until};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_shares::SharePermit;
use xebec_transport::error::to_status;

/// The prefix of each message: a compression flag and the length in four bytes.
const PREFIX_BYTES: usize = 5;

/// The maximum size of a message, including its prefix, and the time in which it must arrive.
#[derive(Clone, Copy, Debug)]
pub(super) struct MessageLimits {
    pub(super) bytes: usize,
    pub(super) time: Duration,
}

/// The slot of the sender while its message arrives.
type BodySlot = Option<SharePermit>;

/// A request body with a deadline for its first message.
pub(super) struct AwaitedMessage {
    body: Body,
    /// `None` once the message has arrived.
    wait: Option<MessageWait>,
}

struct MessageWait {
    limits: MessageLimits,
    deadline: Pin<Box<Sleep>>,
    received: usize,
    /// The bytes of the first message's prefix so far, if only that message has a deadline.
    prefix: Option<Vec<u8>>,
    _slot: BodySlot,
}

/// How much of the message has arrived.
#[derive(PartialEq, Eq)]
enum MessageProgress {
    Partial,
    Complete,
}

impl AwaitedMessage {
    /// For a method with a single request message: the deadline applies to the whole body.
    pub(super) fn whole(body: Body, limits: MessageLimits, slot: BodySlot) -> Self {
        Self::new(body, limits, slot, None)
    }

    /// For a method with a request stream: the deadline applies to the first message.
    pub(super) fn first(body: Body, limits: MessageLimits, slot: BodySlot) -> Self {
        Self::new(body, limits, slot, Some(Vec::with_capacity(PREFIX_BYTES)))
    }

    fn new(body: Body, limits: MessageLimits, slot: BodySlot, prefix: Option<Vec<u8>>) -> Self {
        let deadline = Box::pin(sleep_until(Instant::now() + limits.time));
        Self { body, wait: Some(MessageWait { limits, deadline, received: 0, prefix, _slot: slot }) }
    }
}

impl MessageWait {
    fn receive(&mut self, data: &[u8]) -> Result<MessageProgress, Error> {
        self.received += data.len();
        if let Some(prefix) = &mut self.prefix {
            prefix.extend(data.iter().take(PREFIX_BYTES - prefix.len()));
            if let [_, length @ ..] = prefix.as_slice()
                && let Ok(length) = <[u8; 4]>::try_from(length)
            {
                let is_complete = self.received - PREFIX_BYTES >= u32::from_be_bytes(length) as usize;
                return Ok(if is_complete { MessageProgress::Complete } else { MessageProgress::Partial });
            }
        }
        if self.received > self.limits.bytes {
            let message =
                format!("the message is too large: at most {} bytes", self.limits.bytes - PREFIX_BYTES);
            return Err(failure(Reason::RequestEntityTooLarge, message));
        }
        Ok(MessageProgress::Partial)
    }
}

fn failure(reason: Reason, message: String) -> Error {
    Error::new(to_status(&ApiError::new(reason, message)))
}

impl HttpBody for AwaitedMessage {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        let this = &mut *self;
        let polled = Pin::new(&mut this.body).poll_frame(context);
        let Some(wait) = &mut this.wait else { return polled };
        let is_complete = match &polled {
            Poll::Pending if wait.deadline.as_mut().poll(context).is_ready() => {
                let message = format!("the message did not arrive within {:?}", wait.limits.time);
                return Poll::Ready(Some(Err(failure(Reason::Timeout, message))));
            }
            Poll::Pending => false,
            Poll::Ready(Some(Ok(frame))) => match frame.data_ref() {
                Some(data) => match wait.receive(data) {
                    Ok(arrival) => arrival == MessageProgress::Complete || this.body.is_end_stream(),
                    Err(error) => return Poll::Ready(Some(Err(error))),
                },
                None => true,
            },
            Poll::Ready(_) => true,
        };
        if is_complete {
            this.wait = None;
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use futures::stream::{self, StreamExt as _};
    use http_body_util::BodyExt as _;

    use super::*;

    const LIMITS: MessageLimits = MessageLimits { bytes: 12, time: Duration::from_secs(5) };

    /// A body with these pieces that never ends.
    fn endless(pieces: &[&'static [u8]]) -> Body {
        let pieces: Vec<Result<Bytes, Error>> =
            pieces.iter().map(|piece| Ok(Bytes::from_static(piece))).collect();
        Body::from_stream(stream::iter(pieces).chain(stream::pending()))
    }

    /// The number of pieces that arrived, and the error that ended the body.
    async fn read(mut message: AwaitedMessage) -> (usize, String) {
        let mut pieces = 0;
        let within = Duration::from_secs(60);
        while let Ok(frame) = tokio::time::timeout(within, message.frame()).await {
            match frame {
                Some(Ok(_)) => pieces += 1,
                Some(Err(error)) => return (pieces, error.to_string()),
                None => return (pieces, "the end".to_owned()),
            }
        }
        (pieces, "still open".to_owned())
    }

    #[tokio::test(start_paused = true)]
    async fn single_message_has_a_deadline() {
        let whole = |body| read(AwaitedMessage::whole(body, LIMITS, None));
        assert_eq!(whole(Body::from("\0\0\0\0\x01a")).await, (1, "the end".to_owned()));
        for slow in [endless(&[]), endless(&[b"\0\0\0\0\x01a"])] {
            assert!(whole(slow).await.1.contains("did not arrive within 5s"));
        }
        let (pieces, detail) = whole(endless(&[b"\0\0\0\0\x0a", b"12345", b"67890"])).await;
        assert!(pieces == 2 && detail.contains("too large: at most 7 bytes"), "{pieces}: {detail}");
    }

    #[tokio::test(start_paused = true)]
    async fn first_message_of_a_stream_has_a_deadline() {
        let first = |pieces: &[&'static [u8]]| read(AwaitedMessage::first(endless(pieces), LIMITS, None));
        let open = |pieces| (pieces, "still open".to_owned());
        assert_eq!(first(&[b"\0\0\0", b"\0\x02a", b"b"]).await, open(3));
        assert_eq!(first(&[b"\0\0\0\0\0", b"a long time later, and of any size"]).await, open(2));
        let slow: [&[&'static [u8]]; 3] = [&[], &[b"\0\0\0"], &[b"\0\0\0", b"\0\x02a"]];
        for slow in slow {
            let (pieces, detail) = first(slow).await;
            assert!(
                pieces == slow.len() && detail.contains("did not arrive within 5s"),
                "{pieces}: {detail}"
            );
        }
    }
}
