//! [`RevocableBody`]: a forwarded answer, such as a watch, that fails once the caller's credentials are revoked.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::BoxError;
use bytes::Bytes;
use futures::FutureExt as _;
use futures::future::{BoxFuture, Fuse};
use hyper::body::{Body, Frame, Incoming, SizeHint};
use xebec_apimachinery::error::ApiError;
use xebec_shares::SharePermit;

pub(super) struct RevocableBody {
    body: Incoming,
    revoked: Fuse<BoxFuture<'static, ApiError>>,
    _slot: Arc<SharePermit>,
}

impl RevocableBody {
    pub(super) fn new(body: Incoming, revoked: BoxFuture<'static, ApiError>, slot: Arc<SharePermit>) -> Self {
        Self { body, revoked: revoked.fuse(), _slot: slot }
    }
}

impl Body for RevocableBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        if let Poll::Ready(refusal) = self.revoked.poll_unpin(context) {
            return Poll::Ready(Some(Err(refusal.into())));
        }
        Pin::new(&mut self.body).poll_frame(context).map_err(Into::into)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
