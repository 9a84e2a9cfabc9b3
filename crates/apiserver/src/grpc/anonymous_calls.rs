//! Limits concurrent calls without an identity, per method and per client address.
//!
//! The limit per address keeps a client that floods health checks from blocking nodes that join.

use std::collections::HashMap;
use std::future::ready;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::body::{Body, HttpBody as _};
use axum::response::Response;
use futures::{StreamExt as _, stream};
use http::HeaderMap;
use http_body_util::{BodyStream, StreamBody};
use hyper::body::Frame;
use tonic::Status;
use xebec_api::error::{ApiError, Reason};

/// The maximum number of concurrent calls of one method.
const MAX_CALLS: usize = 256;
/// The maximum number of concurrent calls of one method from one address.
const MAX_CALLS_PER_ADDRESS: usize = 64;
/// The maximum duration of a response. Clients that watch health then call again.
const MAX_RESPONSE_DURATION: Duration = Duration::from_secs(300);

/// The number of calls by method and address.
type CallCounts = HashMap<&'static str, HashMap<Option<IpAddr>, usize>>;

/// The calls that are currently running.
#[derive(Debug, Default)]
pub(super) struct AnonymousCalls(Mutex<CallCounts>);

/// A running call. Dropping it releases its slot.
#[derive(Debug)]
pub(super) struct AnonymousCall {
    calls: Arc<AnonymousCalls>,
    method: &'static str,
    source: Option<IpAddr>,
}

impl AnonymousCalls {
    /// Adds a call. There is no queue, since waiting requests need memory too.
    ///
    /// # Errors
    /// `TooManyRequests`.
    pub(super) fn begin(
        self: &Arc<Self>,
        method: &'static str,
        source: Option<IpAddr>,
    ) -> Result<AnonymousCall, ApiError> {
        let mut methods = self.lock();
        let sources = methods.entry(method).or_default();
        let from_source = sources.get(&source).copied().unwrap_or_default();
        if from_source >= MAX_CALLS_PER_ADDRESS || sources.values().sum::<usize>() >= MAX_CALLS {
            let message = "too many concurrent unauthenticated calls on this master: try again";
            return Err(ApiError::new(Reason::TooManyRequests, message));
        }
        sources.insert(source, from_source + 1);
        Ok(AnonymousCall { calls: self.clone(), method, source })
    }

    fn lock(&self) -> MutexGuard<'_, CallCounts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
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

impl Drop for AnonymousCall {
    fn drop(&mut self) {
        let mut methods = self.calls.lock();
        let Some(sources) = methods.get_mut(self.method) else { return };
        if let Some(count) = sources.get_mut(&self.source) {
            *count -= 1;
        }
        sources.retain(|_, count| *count > 0);
    }
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt as _;

    use super::*;

    #[test]
    fn calls_are_limited_per_method_and_address() {
        let calls = Arc::new(AnonymousCalls::default());
        let from = |last: u8| Some(IpAddr::from([192, 0, 2, last]));
        let mut held = Vec::new();
        for address in 1..=4 {
            for _ in 0..MAX_CALLS_PER_ADDRESS {
                held.push(calls.begin("a", from(address)).expect("within the share"));
            }
            calls.begin("a", from(address)).expect_err("over its share");
        }
        calls.begin("a", from(5)).expect_err("all slots are taken");
        calls.begin("b", from(1)).expect("another method has its own");
        held.clear();
        calls.begin("a", from(1)).expect("free again");
        assert!(calls.lock().values().all(HashMap::is_empty), "no address stays in the map");
    }

    #[tokio::test(start_paused = true)]
    async fn endless_responses_are_ended_with_trailers() {
        let calls = Arc::new(AnonymousCalls::default());
        let call = calls.begin("a", None).expect("a slot is free");
        let endless = Body::from_stream(stream::pending::<Result<&str, axum::Error>>());
        let response = call.hold_during_response(Response::new(endless));
        assert_eq!(calls.lock()["a"].len(), 1, "the call holds its slot");
        let response = response.into_body().collect().await.expect("no error");
        assert_eq!(response.trailers().expect("a status")["grpc-status"], "14");
        drop(response);
        assert!(calls.lock()["a"].is_empty());
    }
}
