//! Handles one request: finds its rule, forwards it to an endpoint, and returns the response.
//!
//! Each `async fn` copies its arguments and the futures that it awaits, so what is large travels in a box.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use arc_swap::ArcSwap;
use http::header::{self, HeaderValue};
use http::{HeaderMap, Method, Request, Response, StatusCode, Version};
use hyper::body::{Body as _, Incoming};
use hyper::upgrade::OnUpgrade;
use xebec_ingress_routes::acme::CHALLENGE_PATH;
use xebec_ingress_routes::gateway::Arrival;
use xebec_ingress_routes::{
    ErrorReason, IngressBackend, IngressTable, RouteDecision, RoutePolicy, RoutedRequest,
};
use xebec_shares::SharedLimit;
use xebec_traffic::IngressFault;

use crate::access::limits::ClientCounters;
use crate::access::passwords::PasswordVerifier;
use crate::access::{AccessCheck, AccessEffects};
use crate::access_log::{AccessLog, AccessRecord, RequestLine};
use crate::acme_challenges::answer_for_token;
use crate::certificates::Certificates;
use crate::downstream::client_info::ClientInfo;
use crate::downstream::client_slots::ClientSlots;
use crate::downstream::handshake::TlsConfigs;
use crate::message::client_response::prepare_for_client;
use crate::message::collected_body;
use crate::message::compression::{BodyEncoder, accepts_gzip};
use crate::message::endpoint_request::adapt_request;
use crate::message::forwarded::{believed_fields, original_client};
use crate::message::headers::{
    add_forwarded_port, has_valid_host, host, is_forwarded_https, prepare_for_endpoint,
};
use crate::message::request_url::RequestUrl;
use crate::message::response_body::ResponseBody;
use crate::metrics::IngressMetrics;
use crate::upstream::attempts;
use crate::upstream::connection_lease::ConnectionLease;
use crate::upstream::endpoint_connections::EndpointConnections;
use crate::upstream::endpoint_selection::SuspectEndpoints;
use crate::upstream::endpoint_tls::EndpointTls;
use crate::upstream::exchange::EndpointExchange;
use crate::upstream::external_names::ExternalNames;

/// What all requests share.
pub(crate) struct RequestHandler {
    pub(crate) table: ArcSwap<IngressTable>,
    pub(crate) log: Arc<AccessLog>,
    pub(crate) metrics: IngressMetrics,
    pub(crate) upstream: Arc<EndpointConnections>,
    pub(crate) external_names: ExternalNames,
    pub(crate) suspects: SuspectEndpoints,
    pub(crate) certificates: Certificates,
    pub(crate) tls_configs: TlsConfigs,
    pub(crate) mirror_slots: SharedLimit,
    pub(crate) encoder_slots: SharedLimit,
    pub(crate) upload_space: SharedLimit,
    pub(crate) client_slots: ClientSlots,
    pub(crate) passwords: PasswordVerifier,
    pub(crate) limits: ClientCounters,
    /// True when the server is stopping. HTTP/1 responses then close their connection.
    pub(crate) stopping: AtomicBool,
}

/// Passes the endpoint's side of an upgrade from the request to its connection.
pub(crate) type UpgradeSlot = Mutex<Option<EndpointUpgrade>>;

/// The connection to an endpoint that has switched protocols.
pub(crate) struct EndpointUpgrade {
    pub(crate) stream: OnUpgrade,
    /// Makes it count as a running request.
    pub(crate) lease: ConnectionLease,
}

/// A response that is not an error of the ingress.
#[allow(clippy::large_enum_variant, reason = "the large variant is the usual one, and a box would allocate")]
enum RuleResponse {
    FromEndpoint(Response<Incoming>, ConnectionLease),
    WithoutBody(StatusCode, HeaderMap),
}

impl RequestHandler {
    /// Handles a request. Errors become responses.
    pub(crate) async fn handle(
        self: &Arc<Self>,
        request: Box<Request<Incoming>>,
        client: ClientInfo,
        upgrade_slot: &UpgradeSlot,
    ) -> Response<ResponseBody> {
        let client = self.identify_client(&request, client);
        let mut record = Box::new(AccessRecord::new(&self.log, &request_line(&request, &client)));
        let version = request.version();
        let is_head = request.method() == Method::HEAD;
        if let Some(token) = request.uri().path().strip_prefix(CHALLENGE_PATH)
            && !is_head
            && let Some(answer) = answer_for_token(&self.table.load().acme_challenges, token)
        {
            record.set_status(StatusCode::OK.as_u16());
            return Response::new(ResponseBody::generated(answer, record));
        }
        let mut response = match self.find_rule(&request, &client.arrival) {
            Ok(rule) => self.respond(&rule, request, &client, record, upgrade_slot).await,
            Err(error) => {
                if error.fault == IngressFault::NoRule
                    && let Some(rule) =
                        self.table.load().first_rule_of(client.arrival.pod_port, host(&request))
                {
                    record.set_metrics(self.metrics.without_service(rule));
                }
                error_response(error, is_head, record)
            }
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
        ClientInfo {
            load_balancer: Some(peer),
            certificate: sender.certificate,
            ..ClientInfo::new(address, sender.arrival, sender.connection_load)
        }
    }

    /// The endpoints of a backend, or the addresses of its external name.
    pub(crate) async fn endpoints_of(
        &self,
        backend: &IngressBackend,
    ) -> Result<Arc<[SocketAddr]>, ErrorReason> {
        match &backend.external_server {
            Some(server) => Box::pin(self.external_names.resolve(&backend.namespace, server)).await,
            None => Ok(Arc::clone(&backend.endpoints)),
        }
    }

    /// TLS to the endpoints of a rule, for a client that came to this port.
    pub(crate) fn endpoint_tls(&self, policy: &RoutePolicy, pod_port: u16) -> EndpointTls {
        // Only a verified endpoint sees the Gateway's certificate.
        if policy.verification.is_none() {
            return EndpointTls::default();
        }
        let table = self.table.load();
        let port = table.gateway_ports.get(&pod_port);
        let client_certificate =
            port.and_then(|port| self.certificates.of_secret(port.client_certificate.as_ref()?));
        EndpointTls { verification: policy.verification.clone(), client_certificate, external_server: None }
    }

    fn find_rule(
        &self,
        request: &Request<Incoming>,
        arrival: &Arrival,
    ) -> Result<Arc<IngressBackend>, ErrorReason> {
        if request.method() == Method::CONNECT {
            return Err(ErrorReason::new(StatusCode::NOT_IMPLEMENTED, "CONNECT is not supported"));
        }
        if !has_valid_host(request) {
            return Err(ErrorReason::new(StatusCode::BAD_REQUEST, "invalid host"));
        }
        self.table.load().route(arrival, host(request), request, rand::random()).cloned()
    }

    async fn respond(
        self: &Arc<Self>,
        rule: &IngressBackend,
        request: Box<Request<Incoming>>,
        client: &ClientInfo,
        mut record: Box<AccessRecord>,
        upgrade_slot: &UpgradeSlot,
    ) -> Response<ResponseBody> {
        let origin = request.headers().get(header::ORIGIN).cloned();
        let is_head = request.method() == Method::HEAD;
        let gzip = self.table.load().compresses.then(|| accepts_gzip(request.headers()));
        let hsts = if client.has_tls() { rule.hsts(host(&request), &self.table.load()) } else { None };
        let mut effects = AccessEffects::default();
        let mut response = match self.apply_rule(rule, request, client, &mut record, &mut effects).await {
            Ok(RuleResponse::FromEndpoint(mut response, lease))
                if response.status() == StatusCode::SWITCHING_PROTOCOLS =>
            {
                let upgrade = EndpointUpgrade { stream: hyper::upgrade::on(&mut response), lease };
                *upgrade_slot.lock().unwrap_or_else(PoisonError::into_inner) = Some(upgrade);
                record.set_status(response.status().as_u16());
                response.map(|_| ResponseBody::generated(String::new(), record))
            }
            Ok(RuleResponse::FromEndpoint(mut response, lease)) => {
                record.set_status(response.status().as_u16());
                let encoder = gzip.and_then(|is_accepted| {
                    BodyEncoder::start(&mut response, is_accepted, &self.encoder_slots, &rule.namespace)
                });
                response.map(|body| {
                    ResponseBody::forwarded(body, lease, record, rule.policy.timeouts.read, encoder)
                })
            }
            Ok(RuleResponse::WithoutBody(status, fields)) => {
                record.set_status(status.as_u16());
                let mut response = Response::new(ResponseBody::generated(String::new(), record));
                *response.status_mut() = status;
                *response.headers_mut() = fields;
                response
            }
            Err(error) => error_response(error, is_head, record),
        };
        if !effects.fields.is_empty() {
            response.headers_mut().extend(effects.fields);
        }
        if let Some(hsts) = hsts {
            response.headers_mut().insert(header::STRICT_TRANSPORT_SECURITY, hsts);
        }
        response.body_mut().client_slot = effects.slot;
        rule.policy.edit_response(origin.as_ref(), response.headers_mut());
        response
    }

    /// Carries out what the rule decides.
    async fn apply_rule(
        self: &Arc<Self>,
        rule: &IngressBackend,
        request: Box<Request<Incoming>>,
        client: &ClientInfo,
        record: &mut AccessRecord,
        effects: &mut AccessEffects,
    ) -> Result<RuleResponse, ErrorReason> {
        let (mut head, body) = request.into_parts();
        let believed = client.load_balancer.map(|_| believed_fields(&head.headers));
        prepare_for_endpoint(&mut head, &client.address, client.has_tls());
        let is_https = believed.map_or(client.has_tls(), |fields| {
            head.headers.extend(fields);
            is_forwarded_https(&head.headers)
        });
        add_forwarded_port(&mut head.headers, is_https);

        let routed = RoutedRequest {
            head: &head,
            is_https,
            body_bytes: body.size_hint().lower(),
            random: rand::random(),
        };
        let decision = rule.decide(&routed, &self.table.load());
        let backend =
            if let Ok(RouteDecision::Forward(forwarding)) = &decision { forwarding.backend } else { rule };
        record.set_metrics(self.metrics.of_backend(backend));
        let url = RequestUrl::from_head(&head, is_https);
        let forwarding = match decision? {
            RouteDecision::Redirect(status, location) => {
                let fields = HeaderMap::from_iter([(header::LOCATION, location)]);
                if url.is_some_and(|url| url.is_repeated_after(status, &fields)) {
                    record.set_fault(IngressFault::RuleRedirectLoop, "the rule redirects to the same URL");
                }
                return Ok(RuleResponse::WithoutBody(status, fields));
            }
            RouteDecision::Preflight(fields) => {
                return Ok(RuleResponse::WithoutBody(StatusCode::NO_CONTENT, fields));
            }
            RouteDecision::Forward(forwarding) => forwarding,
        };

        // Before the access checks, because a request may wait in them too.
        let has_tls =
            forwarding.protocol.has_tls || rule.check_server.get().is_some_and(|it| it.protocol().has_tls);
        let mut close =
            |_: &ErrorReason| effects.fields.push((header::CONNECTION, HeaderValue::from_static("close")));
        let admitted = self
            .client_slots
            .admit(&rule.namespace, has_tls, &client.connection_load)
            .inspect_err(&mut close)?;
        let _unanswered = self.client_slots.admit_unanswered(&rule.namespace).inspect_err(close)?;
        if rule.policy.access.is_some() || rule.certificate_check().is_some() {
            Box::pin(AccessCheck { handler: self, client, head: &mut head, is_https, effects }.run(rule))
                .await?;
        }
        let upgrade = head.headers.get(header::UPGRADE).cloned();
        let mut body = adapt_request(&mut head, body, &rule.policy, &forwarding);
        if rule.policy.collects_uploads && !forwarding.protocol.is_http2 && body.size_hint().exact().is_none()
        {
            body = Box::pin(collected_body::collect(body, &self.upload_space, &rule.namespace)).await?;
            head.headers.insert(header::CONTENT_LENGTH, body.size_hint().lower().into());
        }
        let mut exchange =
            EndpointExchange::for_client(self, &rule.policy, &forwarding, client.arrival.pod_port, record);
        let (mut response, mut lease) = attempts::send(&mut exchange, &mut head, body).await?;
        lease.request = Some(admitted);
        prepare_for_client(&mut response, upgrade)?;
        if url.is_some_and(|url| url.is_repeated_after(response.status(), response.headers())) {
            record.set_fault(IngressFault::EndpointRedirectLoop, "the endpoint redirects to the same URL");
        }
        if let Some(cookie) = forwarding.new_session_cookie(lease.endpoint()) {
            response.headers_mut().append(header::SET_COOKIE, cookie);
        }
        Ok(RuleResponse::FromEndpoint(response, lease))
    }
}

fn request_line<'a>(request: &'a Request<Incoming>, client: &'a ClientInfo) -> RequestLine<'a> {
    RequestLine {
        client: client.text(),
        method: request.method().as_str(),
        scheme: if client.has_tls() { "https" } else { "http" },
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
    error: ErrorReason,
    is_head: bool,
    mut record: Box<AccessRecord>,
) -> Response<ResponseBody> {
    let ErrorReason { status, text: reason, fault } = error;
    record.set_status(status.as_u16());
    record.set_fault(fault, reason);
    let text = error_text(status, reason);
    let length = HeaderValue::from(text.len());
    let body = if is_head { String::new() } else { text };
    let mut response = Response::new(ResponseBody::generated(body, record));
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_LENGTH, length);
    response
        .headers_mut()
        .insert(header::CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    if matches!(
        status,
        StatusCode::BAD_REQUEST
            | StatusCode::REQUEST_TIMEOUT
            | StatusCode::PAYLOAD_TOO_LARGE
            | StatusCode::MISDIRECTED_REQUEST
    ) {
        // The start of the next request is unknown, or the connection is of no use.
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

/// `404 Not Found: reason`.
pub(crate) fn error_text(status: StatusCode, reason: &str) -> String {
    format!("{} {}: {reason}\n", status.as_u16(), status.canonical_reason().unwrap_or("Error"))
}
