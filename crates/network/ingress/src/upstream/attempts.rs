//! Sends a request more than once, or within a time limit: retries, mirrors and deadlines.
//!
//! A body is copied while it streams to the first endpoint, so that one is never delayed. A request whose copy is
//! incomplete is neither repeated nor mirrored.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{Response, request};
use hyper::body::Incoming;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use xebec_ingress_routes::{ErrorReason, IngressBackend, RoutePolicy};

use super::connection_lease::ConnectionLease;
use super::exchange::{ENDPOINT_TIMEOUT, EndpointExchange};
use crate::downstream::client_slots::ConnectionLoad;
use crate::message::request_body::RequestBody;
use crate::request_handler::RequestHandler;

/// The limit for running copies of requests. Further ones are not sent.
pub(crate) const MAX_MIRRORED: usize = 256;
const MIRROR_TIMEOUT: Duration = Duration::from_secs(10);

type Outcome = Result<(Response<Incoming>, ConnectionLease), ErrorReason>;

/// Sends a request as its policy says.
pub(crate) async fn send(
    exchange: &mut EndpointExchange<'_>,
    head: &mut request::Parts,
    body: RequestBody,
) -> Outcome {
    let RoutePolicy { retry, mirrors, timeouts, .. } = exchange.policy;
    if retry.is_none() && mirrors.is_empty() && timeouts.total.or(timeouts.attempt).is_none() {
        return exchange.send(head, body).await;
    }
    // Boxed, so that the future of a usual request stays small.
    Box::pin(send_repeatedly(exchange, head, body)).await
}

async fn send_repeatedly(
    exchange: &mut EndpointExchange<'_>,
    head: &request::Parts,
    mut body: RequestBody,
) -> Outcome {
    let RoutePolicy { retry, mirrors, timeouts, .. } = exchange.policy;
    let copy = (retry.is_some() || !mirrors.is_empty()).then(|| body.start_copy());
    let end = timeouts.total.map(|limit| Instant::now() + limit);
    let mut outcome = attempt(exchange, head, body, end).await;
    let Some(bytes) = copy.and_then(|copy| copy.finish()) else { return outcome };
    for mirror in mirrors.iter().filter(|mirror| mirror.takes(rand::random())) {
        let Ok(slot) = exchange.handler.mirror_slots.try_take(&mirror.backend.namespace, 1) else { break };
        let sending = send_copy(
            Arc::clone(exchange.handler),
            Arc::clone(&mirror.backend),
            exchange.pod_port,
            head.clone(),
            bytes.clone(),
        );
        tokio::spawn(async move { drop((timeout(MIRROR_TIMEOUT, sending).await, slot)) });
    }
    let Some(retry) = retry else { return outcome };
    for _ in 0..retry.retries {
        let has_failed = match &outcome {
            Ok((response, _)) => retry.statuses.contains(&response.status().as_u16()),
            Err(error) => error.status.is_server_error(),
        };
        if !has_failed || end.is_some_and(|end| Instant::now() + retry.backoff >= end) {
            break;
        }
        drop(outcome);
        sleep(retry.backoff).await;
        exchange.first_endpoint += 1;
        outcome = attempt(exchange, head, RequestBody::Stored(bytes.clone()), end).await;
    }
    outcome
}

async fn attempt(
    exchange: &mut EndpointExchange<'_>,
    head: &request::Parts,
    body: RequestBody,
    end: Option<Instant>,
) -> Outcome {
    let deadline =
        exchange.policy.timeouts.attempt.map(|limit| Instant::now() + limit).into_iter().chain(end).min();
    let mut head = head.clone();
    let sending = exchange.send(&mut head, body);
    let (response, mut lease) = match deadline {
        Some(deadline) => timeout_at(deadline, sending).await.map_err(|_| ENDPOINT_TIMEOUT)??,
        None => sending.await?,
    };
    lease.deadline = deadline;
    Ok((response, lease))
}

async fn send_copy(
    handler: Arc<RequestHandler>,
    backend: Arc<IngressBackend>,
    pod_port: u16,
    mut head: request::Parts,
    body: Bytes,
) {
    // A copy outlives its client's connection.
    let load = ConnectionLoad::default();
    let has_tls = backend.policy.protocol.has_tls;
    let Ok(_admitted) = handler.client_slots.admit(&backend.namespace, has_tls, &load) else { return };
    let mut exchange = EndpointExchange::new(&handler, &backend, pod_port);
    if let Ok((response, lease)) = exchange.send(&mut head, RequestBody::Stored(body)).await {
        lease.discard_body(response.into_body()).await;
    }
}
