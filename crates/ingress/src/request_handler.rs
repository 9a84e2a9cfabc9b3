//! Handles one request: finds its rule, forwards it to an endpoint, and returns the response.

use std::error::Error as _;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use arc_swap::ArcSwap;
use http::header::{self, HeaderValue};
use http::{Method, Request, Response, StatusCode, Version, request};
use hyper::body::{Body as _, Incoming};
use hyper::upgrade::OnUpgrade;
use rand::Rng as _;
use tokio::time::{Instant, timeout};
use xebec_dataplane::ingress::{IngressBackend, IngressTable};

use crate::access_log::{AccessLog, AccessRecord, RequestLine};
use crate::message::body::{BodyError, RequestBody, ResponseBody, UploadProgress};
use crate::message::forwarded::{believed_fields, original_client};
use crate::message::headers::{
    has_valid_host, host, is_websocket, prepare_for_endpoint, set_websocket, strip_hop_by_hop,
};
use crate::metrics::IngressMetrics;
use crate::upstream::endpoint_connections::{
    ConnectError, ConnectionLease, EndpointConnections, connect_timeout,
};
use crate::upstream::endpoint_selection::SuspectEndpoints;

/// The maximum number of endpoints to try for one request.
const MAX_ATTEMPTS: usize = 4;
/// How long an endpoint may neither respond nor accept data before the client gets a 504.
const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// What all requests share.
pub(crate) struct RequestHandler {
    pub(crate) table: ArcSwap<IngressTable>,
    pub(crate) log: Arc<AccessLog>,
    pub(crate) metrics: IngressMetrics,
    pub(crate) upstream: Arc<EndpointConnections>,
    pub(crate) suspects: SuspectEndpoints,
    /// True when the server is stopping. HTTP/1 responses then close their connection.
    pub(crate) stopping: AtomicBool,
}

/// The client of a request.
#[derive(Clone, Debug)]
pub(crate) struct ClientInfo {
    /// The address as a header value, formatted once per connection.
    pub(crate) address: HeaderValue,
    pub(crate) tls: bool,
    /// The trusted load balancer that sends requests for its clients, if there is one.
    pub(crate) load_balancer: Option<IpAddr>,
}

impl ClientInfo {
    pub(crate) fn new(address: IpAddr, tls: bool) -> Self {
        let address = HeaderValue::try_from(address.to_string());
        Self { address: address.expect("an IP address is a valid header value"), tls, load_balancer: None }
    }

    /// The address as text, for the log.
    pub(crate) fn text(&self) -> &str {
        self.address.to_str().unwrap_or("-")
    }
}

/// Passes the endpoint's side of a WebSocket from the request to its connection.
pub(crate) type UpgradeSlot = Mutex<Option<OnUpgrade>>;

/// The status and reason of an error response.
type ErrorReason = (StatusCode, &'static str);

const ENDPOINT_FAILED: ErrorReason =
    (StatusCode::BAD_GATEWAY, "the endpoint closed the connection or sent an invalid response");
const CONNECTION_LIMIT_REACHED: ErrorReason =
    (StatusCode::SERVICE_UNAVAILABLE, "the ingress has reached its limit of connections to endpoints");
const RESTRICTION_NOT_ENFORCED: ErrorReason =
    (StatusCode::FORBIDDEN, "the Ingress asks for an access restriction that is not enforced");
const NO_READY_ENDPOINTS: ErrorReason =
    (StatusCode::SERVICE_UNAVAILABLE, "the service has no ready endpoints");
const ENDPOINT_TIMEOUT: ErrorReason = (StatusCode::GATEWAY_TIMEOUT, "the endpoint did not answer in time");

impl RequestHandler {
    /// Handles a request. Errors become responses.
    pub(crate) async fn handle(
        &self,
        request: Request<Incoming>,
        client: ClientInfo,
        upgrade_slot: &UpgradeSlot,
    ) -> Response<ResponseBody> {
        let client = self.identify_client(&request, client);
        let mut record = AccessRecord::new(&self.log, &request_line(&request, &client));
        let (version, is_head) = (request.version(), request.method() == Method::HEAD);
        let mut response = match self.forward(request, client, &mut record).await {
            Ok((mut response, lease, read_timeout)) => {
                let upgraded = response.status() == StatusCode::SWITCHING_PROTOCOLS;
                if upgraded {
                    *upgrade_slot.lock().unwrap_or_else(PoisonError::into_inner) =
                        Some(hyper::upgrade::on(&mut response));
                }
                if response.headers().contains_key(header::TRANSFER_ENCODING) {
                    // Transfer-Encoding overrides Content-Length (RFC 9112, section 6.3), as hyper
                    // has applied.
                    response.headers_mut().remove(header::CONTENT_LENGTH);
                }
                strip_hop_by_hop(response.headers_mut());
                if upgraded {
                    set_websocket(response.headers_mut());
                }
                record.set_status(response.status().as_u16());
                response.map(|body| ResponseBody::forwarded(body, lease, record, read_timeout))
            }
            Err((status, reason)) => error_response(status, reason, is_head, record),
        };
        *response.version_mut() = version;
        // HTTP/2 announces the end of a connection with a GOAWAY frame.
        if self.stopping.load(Ordering::Acquire)
            && version != Version::HTTP_2
            && response.status() != StatusCode::SWITCHING_PROTOCOLS
        {
            response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
        response
    }

    /// Replaces a load balancer by the client that it names, unless it lost the trust since it
    /// connected.
    fn identify_client(&self, request: &Request<Incoming>, sender: ClientInfo) -> ClientInfo {
        let Some(peer) = sender.load_balancer else { return sender };
        let table = self.table.load();
        if !table.trusted_proxies.contains(peer) {
            return ClientInfo { load_balancer: None, ..sender };
        }
        let address = original_client(request.headers(), peer, &table.trusted_proxies);
        ClientInfo { load_balancer: Some(peer), ..ClientInfo::new(address, sender.tls) }
    }

    /// Forwards the request to an endpoint of its rule.
    async fn forward(
        &self,
        request: Request<Incoming>,
        client: ClientInfo,
        record: &mut AccessRecord,
    ) -> Result<(Response<Incoming>, ConnectionLease, Duration), ErrorReason> {
        if request.method() == Method::CONNECT {
            return Err((StatusCode::NOT_IMPLEMENTED, "CONNECT is not supported"));
        }
        if !has_valid_host(&request) {
            return Err((StatusCode::BAD_REQUEST, "invalid host"));
        }
        let backend = self.table.load().find(host(&request), request.uri().path()).map(Arc::clone);
        let backend = backend.ok_or((StatusCode::NOT_FOUND, "no rule for this host and path"))?;
        record.set_metrics(self.metrics.find(&backend));
        if backend.is_refused {
            return Err(RESTRICTION_NOT_ENFORCED);
        }
        if backend.endpoints.is_empty() {
            return Err(NO_READY_ENDPOINTS);
        }
        let read_timeout =
            backend.read_timeout_seconds.map_or(READ_TIMEOUT, |seconds| Duration::from_secs(seconds.into()));
        let (mut head, body) = request.into_parts();
        let websocket = is_websocket(head.version, &head.headers);
        let believed = client.load_balancer.map(|_| believed_fields(&head.headers));
        prepare_for_endpoint(&mut head, &client.address, client.tls);
        head.headers.extend(believed.unwrap_or_default());
        if !body.is_end_stream() && body.size_hint().exact().is_none() {
            // Without this, hyper would drop the body of a GET.
            head.headers.insert(header::TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
        }
        let (response, lease) = self.send(head, body, &backend, read_timeout, record).await?;
        if response.status() == StatusCode::SWITCHING_PROTOCOLS && !websocket {
            return Err((
                StatusCode::BAD_GATEWAY,
                "the endpoint switched protocols without an upgrade request",
            ));
        }
        Ok((response, lease, read_timeout))
    }

    /// Sends the request. If a reused connection turns out to be closed, retries on a new one,
    /// provided that nothing was sent or the request can be repeated.
    async fn send(
        &self,
        head: request::Parts,
        body: Incoming,
        backend: &IngressBackend,
        read_timeout: Duration,
        record: &mut AccessRecord,
    ) -> Result<(Response<Incoming>, ConnectionLease), ErrorReason> {
        let mut sequence =
            EndpointSequence { random_start: rand::rng().random::<u32>() as usize, attempt: 0 };
        let mut lease = self.lease(backend, false, &mut sequence, record).await?;
        let empty = body.is_end_stream();
        let retry_head = (empty && lease.is_reused && head.method.is_idempotent()).then(|| head.clone());
        let body = if empty { RequestBody::empty() } else { RequestBody::from_incoming(body) };
        let upload = body.upload();
        lease.track_upload(&upload);
        let request = Request::from_parts(head, body);
        let sent = wait_for_response(read_timeout, &upload, lease.sender.try_send_request(request)).await?;
        let mut failed = match sent {
            Ok(response) => return Ok((response, lease)),
            Err(failed) => failed,
        };
        let unsent = failed.take_message();
        let repeated =
            unsent.or_else(|| retry_head.map(|head| Request::from_parts(head, RequestBody::empty())));
        let Some(request) = repeated.filter(|_| lease.is_reused) else {
            return Err(classify_error(failed.error()));
        };
        let mut lease = self.lease(backend, true, &mut sequence, record).await?;
        let upload = request.body().upload();
        lease.track_upload(&upload);
        match wait_for_response(read_timeout, &upload, lease.sender.try_send_request(request)).await? {
            Ok(response) => Ok((response, lease)),
            Err(failed) => Err(classify_error(failed.error())),
        }
    }

    /// Gets a connection to an endpoint, a new one if `force_new` is set. Tries other endpoints if one
    /// refuses.
    async fn lease(
        &self,
        backend: &IngressBackend,
        force_new: bool,
        sequence: &mut EndpointSequence,
        record: &mut AccessRecord,
    ) -> Result<ConnectionLease, ErrorReason> {
        let mut failure = NO_READY_ENDPOINTS;
        for remaining in (0..backend.endpoints.len().min(MAX_ATTEMPTS)).rev() {
            let chosen = self.suspects.choose(
                &backend.endpoints,
                sequence.random_start,
                sequence.attempt,
                Instant::now(),
            );
            let Some(endpoint) = chosen else { break };
            sequence.attempt += 1;
            record.set_endpoint(endpoint);
            let limit = connect_timeout(remaining);
            let lease = match force_new {
                true => self.upstream.connect(endpoint, limit).await,
                false => self.upstream.lease(endpoint, limit).await,
            };
            match lease {
                Ok(lease) => return Ok(lease),
                Err(ConnectError::LimitReached) => return Err(CONNECTION_LIMIT_REACHED),
                Err(error) => {
                    tracing::debug!(%endpoint, %error, "cannot connect");
                    self.suspects.add(endpoint, Instant::now());
                    failure = match error {
                        ConnectError::Timeout(_) => ENDPOINT_TIMEOUT,
                        _ => (StatusCode::BAD_GATEWAY, "cannot connect to the endpoint"),
                    };
                }
            }
        }
        Err(failure)
    }
}

/// Waits for a response. The timeout starts when the endpoint has the whole request or accepts no
/// more of it. Time spent waiting for the client does not count.
async fn wait_for_response<T>(
    read_timeout: Duration,
    upload: &UploadProgress,
    response: impl Future<Output = T>,
) -> Result<T, ErrorReason> {
    let mut response = std::pin::pin!(response);
    loop {
        let (complete, frames) = (upload.is_sent(), upload.frames());
        match timeout(read_timeout, response.as_mut()).await {
            Ok(response) => return Ok(response),
            Err(_) if complete || upload.is_stuck(frames) => return Err(ENDPOINT_TIMEOUT),
            Err(_) => {}
        }
    }
}

/// The position in the sequence of endpoints.
struct EndpointSequence {
    random_start: usize,
    attempt: usize,
}

/// Converts an error. hyper also reports errors in the client's body here.
fn classify_error(error: &hyper::Error) -> ErrorReason {
    match error.source().and_then(|source| source.downcast_ref()) {
        Some(BodyError::TimedOut(_)) => (StatusCode::REQUEST_TIMEOUT, "timed out reading the request body"),
        Some(BodyError::Http(_)) => (StatusCode::BAD_REQUEST, "the request body is incomplete or malformed"),
        None => ENDPOINT_FAILED,
    }
}

fn request_line<'a>(request: &'a Request<Incoming>, client: &'a ClientInfo) -> RequestLine<'a> {
    RequestLine {
        client: client.text(),
        method: request.method().as_str(),
        scheme: if client.tls { "https" } else { "http" },
        host: host(request),
        path: request.uri().path_and_query().map_or("", |path| path.as_str()),
        version: match request.version() {
            Version::HTTP_10 => "HTTP/1.0",
            Version::HTTP_2 => "HTTP/2.0",
            _ => "HTTP/1.1",
        },
    }
}

/// Generates an error response with a line of text. The response to a HEAD only has the length:
/// hyper omits the body in HTTP/1 but not in HTTP/2.
fn error_response(
    status: StatusCode,
    reason: &'static str,
    is_head: bool,
    mut record: AccessRecord,
) -> Response<ResponseBody> {
    record.set_status(status.as_u16());
    record.set_reason(reason);
    let text = error_text(status, reason);
    let length = HeaderValue::from(text.len());
    let body = if is_head { String::new() } else { text };
    let mut response = Response::new(ResponseBody::generated(body, record));
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_LENGTH, length);
    response
        .headers_mut()
        .insert(header::CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    if matches!(status, StatusCode::BAD_REQUEST | StatusCode::REQUEST_TIMEOUT) {
        // The start of the next request is unknown.
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

/// `404 Not Found: reason`.
pub(crate) fn error_text(status: StatusCode, reason: &str) -> String {
    format!("{} {}: {reason}\n", status.as_u16(), status.canonical_reason().unwrap_or("Error"))
}
