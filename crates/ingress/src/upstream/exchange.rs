//! Sends one request to an endpoint, and waits for the head of its response.

use std::pin::pin;
use std::sync::Arc;

use http::{Request, Response, StatusCode, request};
use hyper::body::{Body as _, Incoming};
use tokio::time::{Instant, timeout_at};
use xebec_dataplane::ingress::{EndpointTimeouts, ErrorReason, Forwarding};

use super::endpoint_connections::{ConnectError, ConnectionLease, EndpointConnections, connect_timeout};
use super::endpoint_selection::SuspectEndpoints;
use crate::access_log::AccessRecord;
use crate::message::body::RequestBody;
use crate::message::upload_progress::{UploadProgress, UploadState};

/// The maximum number of endpoints to try for one request.
const MAX_ATTEMPTS: usize = 4;

const ENDPOINT_FAILED: ErrorReason =
    (StatusCode::BAD_GATEWAY, "the endpoint closed the connection or sent an invalid response");
const CONNECTION_LIMIT_REACHED: ErrorReason =
    (StatusCode::SERVICE_UNAVAILABLE, "the ingress has reached its limit of connections to endpoints");
const HANDSHAKE_FAILED: ErrorReason = (StatusCode::BAD_GATEWAY, "the TLS handshake with the endpoint failed");
const NO_READY_ENDPOINTS: ErrorReason =
    (StatusCode::SERVICE_UNAVAILABLE, "the service has no ready endpoints");
const ENDPOINT_TIMEOUT: ErrorReason = (StatusCode::GATEWAY_TIMEOUT, "the endpoint did not answer in time");

/// One request's attempts.
pub(crate) struct EndpointExchange<'a> {
    pub(crate) connections: &'a Arc<EndpointConnections>,
    pub(crate) suspects: &'a SuspectEndpoints,
    pub(crate) forwarding: &'a Forwarding<'a>,
    pub(crate) timeouts: &'a EndpointTimeouts,
    pub(crate) record: &'a mut AccessRecord,
}

impl EndpointExchange<'_> {
    /// Sends the request. If a reused connection turns out to be closed, retries on a new one,
    /// provided that nothing was sent or the request can be repeated.
    pub(crate) async fn send(
        mut self,
        head: request::Parts,
        body: RequestBody,
    ) -> Result<(Response<Incoming>, ConnectionLease), ErrorReason> {
        let session = self.forwarding.session;
        let start = session.unwrap_or_else(|| rand::random::<u32>() as usize);
        let mut lease = self.lease(start, false).await?;
        let mut retry_head =
            (body.is_end_stream() && lease.is_reused && head.method.is_idempotent()).then(|| head.clone());
        let mut request = Request::from_parts(head, body);
        loop {
            let upload = request.body().upload();
            lease.track_upload(&upload);
            let mut failed =
                match wait_for_response(self.timeouts, &upload, lease.sender.try_send_request(request))
                    .await?
                {
                    Ok(response) => return Ok((response, lease)),
                    Err(failed) => failed,
                };
            if let (UploadState::Failed(reason), _) = upload.get() {
                return Err(reason);
            }
            let repeated = || retry_head.take().map(|head| Request::from_parts(head, RequestBody::empty()));
            request =
                failed.take_message().or_else(repeated).filter(|_| lease.is_reused).ok_or(ENDPOINT_FAILED)?;
            // The endpoint may be stopping, so only a session returns to it.
            lease = self.lease(session.unwrap_or(start + 1), true).await?;
        }
    }

    /// Gets a connection to an endpoint, a new one if `force_new` is set. Tries other endpoints if one refuses.
    async fn lease(&mut self, start: usize, force_new: bool) -> Result<ConnectionLease, ErrorReason> {
        let endpoints = &self.forwarding.backend.endpoints;
        let mut failure = NO_READY_ENDPOINTS;
        for (attempt, remaining) in (0..endpoints.len().min(MAX_ATTEMPTS)).rev().enumerate() {
            let Some(endpoint) = self.suspects.choose(endpoints, start, attempt, Instant::now()) else {
                break;
            };
            self.record.set_endpoint(endpoint);
            let key = (endpoint, self.forwarding.protocol);
            let limit = self.timeouts.connect.unwrap_or(connect_timeout(remaining));
            let lease = match force_new {
                true => self.connections.connect(key, limit).await,
                false => self.connections.lease(key, limit).await,
            };
            failure = match lease.inspect_err(|error| tracing::debug!(%endpoint, %error, "cannot connect")) {
                Ok(lease) => return Ok(lease),
                Err(ConnectError::LimitReached) => return Err(CONNECTION_LIMIT_REACHED),
                Err(ConnectError::Timeout(_)) => ENDPOINT_TIMEOUT,
                // The rule is more likely wrong than the endpoint, which other rules may use.
                Err(ConnectError::Tls(_)) => return Err(HANDSHAKE_FAILED),
                Err(_) => (StatusCode::BAD_GATEWAY, "cannot connect to the endpoint"),
            };
            self.suspects.add(endpoint, Instant::now());
        }
        Err(failure)
    }
}

/// Waits for a response. Time spent waiting for the client does not count.
async fn wait_for_response<T>(
    timeouts: &EndpointTimeouts,
    upload: &UploadProgress,
    response: impl Future<Output = T>,
) -> Result<T, ErrorReason> {
    let (mut response, started) = (pin!(response), Instant::now());
    let mut now = started;
    loop {
        let (state, since) = upload.get();
        let since = since.unwrap_or(started);
        // Nothing wakes this task when the state changes, so it looks again before any new deadline can pass.
        let next_look = now + timeouts.read.min(timeouts.send);
        let deadline = match state {
            UploadState::WaitsForClient => next_look,
            UploadState::WaitsForEndpoint => since + timeouts.send,
            UploadState::Sent => since + timeouts.read,
            UploadState::Failed(reason) => return Err(reason),
        };
        if deadline <= now {
            return Err(ENDPOINT_TIMEOUT);
        }
        if let Ok(response) = timeout_at(deadline.min(next_look), response.as_mut()).await {
            return Ok(response);
        }
        now = Instant::now();
    }
}
