//! The request stream of a call to an agent: the first message, then the client's input.
//!
//! It is a type without a lifetime on purpose: in a future that must be `Send`, the compiler cannot
//! prove that a boxed stream inside the call is `'static`.

use std::pin::Pin;
use std::task::{Context, Poll};

use futures::stream::BoxStream;
use futures::{Stream, StreamExt};

pub(crate) struct RequestStream<T>(BoxStream<'static, T>);

impl<T: 'static> RequestStream<T> {
    pub(crate) fn new<M: Send + 'static>(
        first: M,
        input: BoxStream<'static, M>,
        request: impl Fn(M) -> T + Send + 'static,
    ) -> Self {
        Self(futures::stream::iter([first]).chain(input).map(request).boxed())
    }
}

impl<T> Stream for RequestStream<T> {
    type Item = T;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<T>> {
        self.0.poll_next_unpin(cx)
    }
}
