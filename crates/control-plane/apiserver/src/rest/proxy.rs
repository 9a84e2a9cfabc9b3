//! The `proxy` subresource of pods, Services and nodes.
//!
//! Every connection goes through an agent. The master connects to nothing on its own network for a user, so
//! a Service is reachable only at its pods.

mod link_rewriter;
mod node_paths;
mod proxy_path;

use std::debug_assert_matches;
use std::sync::LazyLock;

use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use http::header::{ACCEPT_ENCODING, CONNECTION, HOST, LOCATION};
use http::{HeaderName, HeaderValue, Method, StatusCode};
use percent_encoding::percent_decode_str;
use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::{container, container_port, pod};

use super::forward::{self, ForwardedRequest, unavailable};
use super::{Reply, RestApi};
use crate::authorizer::namespace_wall;
use crate::outbound::{
    ClientCredentials, ConnectionPool, Destination, Outbound, ServerTrust, ServiceReference,
};
use crate::{AccessRequest, ApiServer, RequestContext, Target};
use link_rewriter::LinkRewriter;
use proxy_path::ProxyAddress;
pub(super) use proxy_path::ProxyPath;

/// The connections of proxied requests.
pub(super) struct ProxyPools {
    http: ConnectionPool,
    https: LazyLock<ConnectionPool>,
}

impl Default for ProxyPools {
    fn default() -> Self {
        // As in Kubernetes, nothing says which certificate to expect. An IP address sends no server name.
        let https = || {
            ConnectionPool::with_tls("0.0.0.0", ServerTrust::insecure(), &ClientCredentials::default())
                .expect("the name is valid, and there is no key to parse")
        };
        Self { http: ConnectionPool::plain(), https: LazyLock::new(https) }
    }
}

pub(super) async fn serve(
    api: &RestApi,
    ctx: &RequestContext,
    path: ProxyPath,
    request: Request,
) -> Result<Response, ApiError> {
    let server = &api.server;
    let verb = forward::object_verb(request.method())?;
    let (address, object) = authorized_object(server, ctx, verb, &path).await?;
    if let Some(redirect) = redirect_to_root(&path, &request) {
        return Ok(redirect);
    }
    let slot = server.user_slots().take_stream_slot(ctx)?;
    if object.kind() == "Node" && node_paths::is_kubelet_port(&object, address.port) {
        let reply = Reply::for_request(&request);
        return node_paths::serve(server, address.name, verb, &path.rest, reply).await;
    }
    let destination = destination(server.outbound(), &object, &address)?;
    debug_assert_matches!(destination, Destination::Tunneled { .. }, "only an agent connects for a user");
    let is_port_of_node = matches!(destination, Destination::Tunneled { is_host_network: true, .. });
    if is_port_of_node && object.kind() != "Node" {
        namespace_wall::check_proxy_to_node(server, ctx, &path.target, verb)?;
    }
    let host = requested_host(&request).unwrap_or_else(|| destination.authority());
    let has_body = request.method() != Method::HEAD;
    let rest = if path.rest.is_empty() { "/" } else { &path.rest };
    let mut request = ForwardedRequest::new(request, &host, rest)?;
    // Links in a compressed page could not be rewritten.
    request.headers_mut().remove(ACCEPT_ENCODING);
    // While no server listens on a node's port, the ingress or a load balancer may answer there. A kept connection
    // would lead to them also after the server has started. An upgrade has its own header, and is never kept.
    if is_port_of_node {
        request.headers_mut().entry(CONNECTION).or_insert(HeaderValue::from_static("close"));
    }
    let public_path = format!("{}{rest}", path.prefix);
    forward::replace(
        request.headers_mut(),
        HeaderName::from_static("x-forwarded-uri"),
        public_path.as_bytes(),
    );
    let links = LinkRewriter { prefix: &path.prefix, hosts: [host, destination.authority()] };
    let pool = if address.is_https { &*api.proxy_pools.https } else { &api.proxy_pools.http };
    let answer = request.send(server, ctx, pool, destination, slot).await?;
    links.rewrite_response(answer, has_body, server.open_requests().begin_buffer(&ctx.user)).await
}

async fn authorized_object<'a>(
    server: &ApiServer,
    ctx: &RequestContext,
    verb: &str,
    path: &'a ProxyPath,
) -> Result<(ProxyAddress<'a>, Object), ApiError> {
    // As in Kubernetes, `resourceNames` include the scheme and the port.
    let target = &path.target;
    let resource = path.target.resource();
    server
        .access_control()
        .check_access(ctx, &AccessRequest::new(verb, "", &resource, &target.namespace, &target.name))
        .await?;
    let address = ProxyAddress::parse(&target.name)?;
    let target = Target { name: address.name.to_owned(), ..target.clone() };
    let kind = format!("{}ProxyOptions", target.row.kind());
    server
        .admission_control()
        .admit_connect(
            ctx,
            &target,
            &kind,
            json!({"path": percent_decode_str(&path.rest).decode_utf8_lossy()}),
        )
        .await?;
    let object = target.subresource("");
    Ok((address, server.get(&RequestContext::internal("proxy"), &object).await?))
}

/// The relative links of a page work only below a trailing slash.
fn redirect_to_root(path: &ProxyPath, request: &Request) -> Option<Response> {
    let is_page =
        matches!(*request.method(), Method::GET | Method::HEAD) && !request.headers().contains_key("upgrade");
    (is_page && path.rest.is_empty()).then(|| {
        let query = request.uri().query().map(|query| format!("?{query}")).unwrap_or_default();
        // As bytes, because a query may have text beyond ASCII.
        let location = format!("{}/{query}", path.prefix).into_bytes();
        (StatusCode::MOVED_PERMANENTLY, [(LOCATION, location)]).into_response()
    })
}

fn requested_host(request: &Request) -> Option<String> {
    let header = request.headers().get(HOST).and_then(|host| host.to_str().ok());
    header.or(request.uri().authority().map(http::uri::Authority::as_str)).map(str::to_owned)
}

fn destination(
    outbound: &Outbound,
    object: &Object,
    address: &ProxyAddress<'_>,
) -> Result<Destination, ApiError> {
    let found = match object.kind() {
        "Service" => return service_destination(outbound, object, address.port),
        "Node" => Destination::from_node(object, address.port_number()?),
        _ => Destination::from_pod(object, pod_port(object, address)?),
    };
    found.ok_or_else(|| {
        let message =
            format!("address not allowed: {} {:?} has no routable IP address", object.kind(), object.name());
        bad_request(message)
    })
}

fn service_destination(outbound: &Outbound, service: &Object, port: &str) -> Result<Destination, ApiError> {
    let [namespace, name, port] = [service.namespace(), service.name(), port].map(str::to_owned);
    match outbound.resolve(&ServiceReference { namespace, name, port }) {
        Ok(Destination::Direct { .. }) => Err(unavailable(format!(
            "no endpoints available for service {:?}: the proxy reaches only pods",
            service.name()
        ))),
        found => found.map_err(|error| unavailable(error.to_string())),
    }
}

/// The requested port, or the first that the pod declares, or that of the scheme.
fn pod_port(pod: &Object, address: &ProxyAddress<'_>) -> Result<u16, ApiError> {
    if !address.port.is_empty() {
        return address.port_number();
    }
    let first_ports =
        pod::spec::CONTAINERS.get(pod).filter_map(|container| container::PORTS.get(container).next());
    let mut numbers = first_ports.filter_map(|port| container_port::CONTAINER_PORT.find(port));
    let declared = numbers.find_map(|number| u16::try_from(number).ok());
    Ok(declared.unwrap_or(if address.is_https { 443 } else { 80 }))
}
