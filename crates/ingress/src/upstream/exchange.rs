//! Sends one request to an endpoint, and waits for the head of its response.

use std::pin::pin;
use std::sync::Arc;

use http::{Request, Response, StatusCode, request};
use hyper::body::{Body as _, Incoming};
use tokio::time::{Instant, timeout_at};
use xebec_dataplane::ingress::{
    EndpointProtocol, EndpointTimeouts, ErrorReason, ForwardingPlan, IngressBackend, RoutePolicy,
};

use super::connection_pool::PoolKey;
use super::endpoint_connections::ConnectionLease;
use super::endpoint_selection::try_endpoints;
use crate::access_log::AccessRecord;
use crate::message::body::RequestBody;
use crate::message::endpoint_request::frame_request;
use crate::message::upload_progress::{UploadProgress, UploadState};
use crate::request_handler::RequestHandler;

const ENDPOINT_FAILED: ErrorReason =
    (StatusCode::BAD_GATEWAY, "the endpoint closed the connection or sent an invalid response");
pub(super) const ENDPOINT_TIMEOUT: ErrorReason =
    (StatusCode::GATEWAY_TIMEOUT, "the endpoint did not answer in time");

/// One request's attempts.
pub(crate) struct EndpointExchange<'a> {
    pub(super) handler: &'a Arc<RequestHandler>,
    pub(super) policy: &'a RoutePolicy,
    pub(super) pod_port: u16,
    /// Where the search among the endpoints starts.
    pub(super) first_endpoint: usize,
    has_session: bool,
    backend: &'a IngressBackend,
    protocol: EndpointProtocol,
    record: Option<&'a mut AccessRecord>,
}

impl<'a> EndpointExchange<'a> {
    /// For a request of the ingress itself.
    pub(crate) fn new(handler: &'a Arc<RequestHandler>, backend: &'a IngressBackend, pod_port: u16) -> Self {
        let (policy, first_endpoint) = (&backend.policy, rand::random::<u32>() as usize);
        Self {
            handler,
            policy,
            pod_port,
            first_endpoint,
            has_session: false,
            backend,
            protocol: policy.protocol,
            record: None,
        }
    }

    pub(crate) fn for_client(
        handler: &'a Arc<RequestHandler>,
        policy: &'a RoutePolicy,
        plan: &ForwardingPlan<'a>,
        pod_port: u16,
        record: &'a mut AccessRecord,
    ) -> Self {
        let base = Self::new(handler, plan.backend, pod_port);
        let first_endpoint = plan.session.unwrap_or(base.first_endpoint);
        Self {
            policy,
            first_endpoint,
            has_session: plan.session.is_some(),
            protocol: plan.protocol,
            record: Some(record),
            ..base
        }
    }

    /// Sends the request. If a reused connection turns out to be closed, retries on a new one,
    /// provided that nothing was sent or the request can be repeated.
    pub(crate) async fn send(
        &mut self,
        mut head: request::Parts,
        body: RequestBody,
    ) -> Result<(Response<Incoming>, ConnectionLease), ErrorReason> {
        self.policy.edit_request(&mut head.headers);
        frame_request(&mut head, &body, self.protocol)?;
        let mut lease = self.lease(self.first_endpoint, false).await?;
        let mut retry_head =
            (body.is_end_stream() && lease.is_reused && head.method.is_idempotent()).then(|| head.clone());
        let mut request = Request::from_parts(head, body);
        loop {
            let upload = request.body().upload();
            lease.track_upload(&upload);
            let mut failed = match wait_for_response(
                &self.policy.timeouts,
                &upload,
                lease.sender.try_send_request(request),
            )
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
            lease = self.lease(self.first_endpoint + usize::from(!self.has_session), true).await?;
        }
    }

    /// Gets a connection to an endpoint, a new one if `force_new` is set. Tries other endpoints if one refuses.
    async fn lease(&mut self, start: usize, force_new: bool) -> Result<ConnectionLease, ErrorReason> {
        let Self { handler, policy, protocol, pod_port, backend, .. } = *self;
        let connect = |endpoint, time_limit| {
            if let Some(record) = &mut self.record {
                record.set_endpoint(endpoint);
            }
            let key = PoolKey {
                endpoint,
                is_http2: protocol.is_http2,
                tls: protocol.has_tls.then(|| handler.endpoint_tls(policy, pod_port)),
            };
            handler.upstream.lease(key, policy.timeouts.connect.unwrap_or(time_limit), force_new)
        };
        try_endpoints(&handler.suspects, &backend.endpoints, start, connect).await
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
