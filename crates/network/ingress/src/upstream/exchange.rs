//! Sends one request to an endpoint, and waits for the head of its response.

use std::mem::take;
use std::pin::pin;
use std::sync::Arc;

use http::{HeaderMap, Request, Response, StatusCode, request};
use hyper::body::{Body as _, Incoming};
use tokio::time::Instant;
use xebec_ingress_routes::{
    EndpointProtocol, EndpointTimeouts, ErrorReason, ForwardingPlan, IngressBackend, RoutePolicy,
};
use xebec_traffic::IngressFault;

use super::connection_lease::ConnectionLease;
use super::connection_pool::{PoolKey, PooledConnection};
use super::endpoint_selection::try_endpoints;
use super::endpoint_tls::EndpointTls;
use crate::access_log::AccessRecord;
use crate::message::endpoint_request::frame_request;
use crate::message::request_body::RequestBody;
use crate::message::upload_progress::{DatedState, UploadProgress, UploadState};
use crate::request_handler::RequestHandler;

const ENDPOINT_FAILED: ErrorReason = ErrorReason::new(
    StatusCode::BAD_GATEWAY,
    "the endpoint closed the connection or sent an invalid response",
)
.with_fault(IngressFault::InvalidResponse);
pub(super) const ENDPOINT_TIMEOUT: ErrorReason =
    ErrorReason::new(StatusCode::GATEWAY_TIMEOUT, "the endpoint did not answer in time")
        .with_fault(IngressFault::ResponseTimedOut);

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
        let policy = &backend.policy;
        let first_endpoint = rand::random::<u32>() as usize;
        Self {
            handler,
            policy,
            pod_port,
            first_endpoint,
            has_session: false,
            backend,
            protocol: backend.protocol(),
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
    /// provided that nothing was sent or the request can be repeated. Uses up `head`.
    pub(crate) async fn send(
        &mut self,
        head: &mut request::Parts,
        body: RequestBody,
    ) -> Result<(Response<Incoming>, ConnectionLease), ErrorReason> {
        self.policy.edit_request(&mut head.headers);
        frame_request(head, &body, self.protocol)?;
        let mut lease = self.lease(self.first_endpoint, false).await?;
        let is_repeatable = body.is_end_stream() && lease.connection.is_reused && head.method.is_idempotent();
        let fields = if is_repeatable { head.headers.clone() } else { take(&mut head.headers) };
        let unsent = match send_on(&mut lease, &self.policy.timeouts, to_request(head, fields, body)).await? {
            Ok(response) => return Ok((response, lease)),
            Err(unsent) if lease.connection.is_reused => unsent,
            Err(_) => None,
        };
        drop(lease);
        let repeated = || {
            let fields = take(&mut head.headers);
            Box::new(to_request(head, fields, RequestBody::empty()))
        };
        let request = unsent.or_else(|| is_repeatable.then(repeated)).ok_or(ENDPOINT_FAILED)?;
        // The endpoint may be stopping, so only a session returns to it.
        let mut lease = self.lease(self.first_endpoint + usize::from(!self.has_session), true).await?;
        let response = send_on(&mut lease, &self.policy.timeouts, *request).await?;
        Ok((response.map_err(|_| ENDPOINT_FAILED)?, lease))
    }

    /// Gets a connection to an endpoint, a new one if `force_new` is set. Tries other endpoints if one refuses.
    async fn lease(&mut self, start: usize, force_new: bool) -> Result<ConnectionLease, ErrorReason> {
        let Self { handler, policy, protocol, pod_port, backend, .. } = *self;
        let endpoints = handler.endpoints_of(backend).await?;
        let connect = |endpoint, time_limit| {
            if let Some(record) = &mut self.record {
                record.set_endpoint(endpoint);
            }
            let key = PoolKey {
                endpoint,
                is_http2: protocol.is_http2,
                is_brief: backend.may_sleep,
                tls: protocol.has_tls.then(|| EndpointTls {
                    external_server: backend.external_server.clone(),
                    ..handler.endpoint_tls(policy, pod_port)
                }),
            };
            let time_limit = backend.connect_timeout(policy.timeouts.connect.unwrap_or(time_limit));
            handler.upstream.lease(key, time_limit, force_new)
        };
        try_endpoints(&handler.suspects, &endpoints, start, connect).await
    }
}

fn to_request(head: &request::Parts, fields: HeaderMap, body: RequestBody) -> Request<RequestBody> {
    let mut request = Request::new(body);
    *request.method_mut() = head.method.clone();
    *request.uri_mut() = head.uri.clone();
    *request.version_mut() = head.version;
    *request.headers_mut() = fields;
    request
}

/// What a connection that has failed gives back: the request, if it has sent nothing of it.
type UnsentRequest = Option<Box<Request<RequestBody>>>;

/// Sends a request, and waits for its response. The future of an `async fn` would keep room for the request.
fn send_on(
    lease: &mut ConnectionLease,
    timeouts: &EndpointTimeouts,
    request: Request<RequestBody>,
) -> impl Future<Output = Result<Result<Response<Incoming>, UnsentRequest>, ErrorReason>> {
    lease.upload = request.body().upload();
    let PooledConnection { sender, timer, .. } = &mut *lease.connection;
    let upload = &lease.upload;
    let response = sender.try_send_request(request);
    let started = Instant::now();
    async move {
        let mut response = pin!(response);
        let mut now = started;
        loop {
            timer.as_mut().reset(next_check(timeouts, upload, started, now)?);
            tokio::select! {
                biased;
                outcome = &mut response => return match (outcome, upload.get().state) {
                    (Ok(response), _) => Ok(Ok(response)),
                    (Err(_), UploadState::Failed(reason)) => Err(reason),
                    (Err(mut failed), _) => Ok(Err(failed.take_message().map(Box::new))),
                },
                () = timer.as_mut() => now = Instant::now(),
            }
        }
    }
}

/// When to look again whether the endpoint is too slow. Time spent waiting for the client does not count.
fn next_check(
    timeouts: &EndpointTimeouts,
    upload: &UploadProgress,
    started: Instant,
    now: Instant,
) -> Result<Instant, ErrorReason> {
    let DatedState { state, since, .. } = upload.get();
    let since = since.unwrap_or(started);
    // Nothing wakes the task when the state changes, so it looks before any new deadline can pass.
    let next_look = now + timeouts.read.min(timeouts.send);
    let deadline = match state {
        UploadState::WaitsForClient => next_look,
        UploadState::WaitsForEndpoint => since + timeouts.send,
        UploadState::Sent => since + timeouts.read,
        UploadState::Failed(reason) => return Err(reason),
    };
    if deadline <= now { Err(ENDPOINT_TIMEOUT) } else { Ok(deadline.min(next_look)) }
}
