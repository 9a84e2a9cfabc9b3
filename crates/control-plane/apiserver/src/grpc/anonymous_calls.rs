//! Limits concurrent calls without an identity, per method and per client address.
//!
//! The limit per address keeps a client that floods health checks from blocking nodes that join.

use std::collections::HashMap;
use std::future::ready;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use axum::body::{Body, HttpBody as _};
use axum::response::Response;
use futures::{StreamExt as _, stream};
use http::HeaderMap;
use http_body_util::{BodyStream, StreamBody};
use hyper::body::Frame;
use tonic::Status;
use xebec_apimachinery::error::ApiError;
use xebec_shares::{SharePermit, SharedLimit, TenantShare};

use crate::pipeline::too_many_requests;

/// The maximum number of concurrent calls of one method.
const MAX_CALLS: usize = 256;
/// The maximum duration of a response. Clients that watch health then call again.
const MAX_RESPONSE_DURATION: Duration = Duration::from_secs(300);

/// The calls that are currently running, by method.
#[derive(Debug, Default)]
pub(super) struct AnonymousCalls(Mutex<HashMap<&'static str, SharedLimit>>);

/// A running call. Dropping it releases its slot.
#[derive(Debug)]
pub(super) struct AnonymousCall {
    _slot: SharePermit,
}

impl AnonymousCalls {
    /// Adds a call. There is no queue, since waiting requests need memory too.
    ///
    /// # Errors
    /// `TooManyRequests`.
    pub(super) fn begin(
        &self,
        method: &'static str,
        source: Option<IpAddr>,
    ) -> Result<AnonymousCall, ApiError> {
        let mut methods = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let limit = methods
            .entry(method)
            .or_insert_with(|| SharedLimit::new("unauthenticated calls", MAX_CALLS, TenantShare::Quarter));
        let source = source.map(|address| address.to_string()).unwrap_or_default();
        Ok(AnonymousCall { _slot: limit.try_take(&source, 1).map_err(too_many_requests)? })
    }
}

impl AnonymousCall {
    /// Keeps the slot until the response is complete, and ends the response after [`MAX_RESPONSE_DURATION`].
    pub(super) fn hold_during_response(self, response: Response) -> Response {
        if response.body().is_end_stream() {
            return response;
        }
        response.map(|body| {
            let frames = BodyStream::new(body).take_until(tokio::time::sleep(MAX_RESPONSE_DURATION));
            // A response that ends in time has its own trailers, and nothing after them is read.
            let frames = frames.chain(stream::once(ready(Ok(Frame::trailers(time_limit_trailers())))));
            Body::new(StreamBody::new(frames.map(move |frame| {
                let _slot = &self;
                frame
            })))
        })
    }
}

fn time_limit_trailers() -> HeaderMap {
    let mut trailers = HeaderMap::new();
    let status = Status::unavailable("the response reached its time limit: call again");
    status.add_header(&mut trailers).expect("its message is ASCII");
    trailers
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt as _;

    use super::*;

    fn running(calls: &AnonymousCalls) -> usize {
        calls.0.lock().expect("not poisoned").values().map(SharedLimit::held).sum()
    }

    #[test]
    fn calls_are_limited_per_method_and_address() {
        let calls = AnonymousCalls::default();
        let from = |last: u8| Some(IpAddr::from([192, 0, 2, last]));
        let mut held = Vec::new();
        for (address, share) in [(1, 64), (2, 48), (3, 36), (4, 27)] {
            for _ in 0..share {
                held.push(calls.begin("a", from(address)).expect("within the share"));
            }
            calls.begin("a", from(address)).expect_err("over its share");
        }
        held.extend((5..100).filter_map(|address| calls.begin("a", from(address)).ok()));
        assert_eq!(held.len(), MAX_CALLS);
        calls.begin("a", from(100)).expect_err("all slots are taken");
        calls.begin("b", from(1)).expect("another method has its own");
        held.clear();
        calls.begin("a", from(1)).expect("free again");
        assert_eq!(running(&calls), 0, "no address keeps a slot");
    }

    #[tokio::test(start_paused = true)]
    async fn endless_responses_are_ended_with_trailers() {
        let calls = AnonymousCalls::default();
        let call = calls.begin("a", None).expect("a slot is free");
        let endless = Body::from_stream(stream::pending::<Result<&str, axum::Error>>());
        let response = call.hold_during_response(Response::new(endless));
        assert_eq!(running(&calls), 1, "the call holds its slot");
        let response = response.into_body().collect().await.expect("no error");
        assert_eq!(response.trailers().expect("a status")["grpc-status"], "14");
        drop(response);
        assert_eq!(running(&calls), 0);
    }
}
