//! Gateways on real sockets: retries, mirrors, deadlines, relays, and certificates in both directions.

use std::net::SocketAddr;
use std::sync::Arc;

use rustls::sign::SingleCertAndKey;
use tokio::io::AsyncReadExt as _;
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use xebec_apimachinery::object::{NamespacedName, Object};
use xebec_ingress_routes::IngressTable;
use xebec_ingress_routes::gateway::{
    GATEWAY_CONTROLLER, GatewayObjects, GatewayResource, PodPorts, ReferenceLookup,
};
use xebec_json::{Value, json};
use xebec_model::well_known::GATEWAY_GROUP;
use xebec_transport::bundle_verifier::BundleVerifier;
use xebec_user_certificates::fake::tls_secret;
use xebec_user_certificates::key_pair_of_secret;

use super::test_endpoint::TestEndpoint;
use super::test_ingress::{RawClient, TestIngress, catalog, certificate, object, service_objects};

/// A certificate for `a.com`. It is every Secret and every CA bundle.
pub(super) struct TestIdentity {
    pub(super) pem: String,
    secret: Arc<Object>,
}

impl TestIdentity {
    pub(super) fn new() -> Self {
        let (pem, key, _) = certificate("a.com");
        Self { secret: Arc::new(tls_secret(&pem, &key)), pem }
    }
}

impl ReferenceLookup for TestIdentity {
    fn certificate_problem(&self, _: &NamespacedName) -> Option<String> {
        None
    }
    fn ca_bundle(&self, _: &NamespacedName) -> Option<Arc<str>> {
        Some(self.pem.as_str().into())
    }
    fn namespace(&self, _: &str) -> Option<Object> {
        None
    }
}

/// A Gateway with one listener, and a route to the first of the Services `s0`, `s1` and so on.
struct TestGateway {
    protocol: &'static str,
    mode: &'static str,
    tls: Value,
    rule: Value,
    policy: Option<Value>,
    services: Vec<Vec<SocketAddr>>,
}

impl TestGateway {
    fn new(protocol: &'static str, endpoints: &[SocketAddr]) -> Self {
        Self {
            protocol,
            mode: "Terminate",
            tls: json!({}),
            rule: json!({}),
            policy: None,
            services: vec![endpoints.to_vec()],
        }
    }

    fn start(self, identity: &TestIdentity) -> (TestIngress, SocketAddr) {
        let mut ingress = TestIngress::start_at_own_address();
        let address = self.apply(&mut ingress, identity);
        (ingress, address)
    }

    fn apply(mut self, ingress: &mut TestIngress, identity: &TestIdentity) -> SocketAddr {
        self.rule["backendRefs"] = json!([{"kind": "Service", "name": "s0", "port": 80, "weight": 1}]);
        let listener = json!({"port": 1, "protocol": self.protocol, "allowedRoutes": {"namespaces": {"from": "All"}},
            "tls": {"mode": self.mode, "certificateRefs": [{"kind": "Secret"}]}});
        let route = format!("{}Route", self.protocol.replace("HTTPS", "HTTP"));
        let specs = [
            ("GatewayClass", json!({"controllerName": GATEWAY_CONTROLLER})),
            ("Gateway", json!({"listeners": [listener], "tls": self.tls})),
            (
                &route,
                json!({"parentRefs": [{"group": GATEWAY_GROUP, "kind": "Gateway"}], "rules": [self.rule]}),
            ),
        ];
        let policy = self.policy.map(|it| {
            ("BackendTLSPolicy", json!({"targetRefs": [{"kind": "Service", "name": "s0"}], "validation": it}))
        });
        let objects = specs.into_iter().chain(policy).map(|(kind, spec)| {
            object(&json!({"kind": kind, "metadata": {"namespace": "default"}, "spec": spec}))
        });
        let resources = Vec::from_iter(objects.map(|it| GatewayResource::from_object(&it).expect("valid")));
        let [services, slices] = service_objects(
            self.services.iter().map(Vec::as_slice),
            if self.protocol == "UDP" { "UDP" } else { "TCP" },
        );
        let services = catalog(services, slices);
        let compiled = GatewayObjects::new(&resources).compile(&services, identity);
        let ports = compiled.assign_ports(&PodPorts::default(), None);
        let mut table = IngressTable::default();
        compiled.into_routes(&ports).add_to(&mut table);
        ingress.server.set_table(table, |_| Some(Arc::clone(&identity.secret)));
        SocketAddr::new(ingress.http.ip(), ports.of_gateway("")[0].pod_port)
    }
}

async fn connect(address: SocketAddr) -> RawClient<TcpStream> {
    RawClient(TcpStream::connect(address).await.expect("the port is open"))
}

fn post(body: &str) -> String {
    format!(
        "POST / HTTP/1.1\r\nHost: a.com\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    )
}

async fn exchange(address: SocketAddr, body: &str) -> String {
    let mut client = connect(address).await;
    client.send(&post(body)).await;
    client.rest().await
}

pub(super) async fn connect_tls(
    address: SocketAddr,
    identity: Option<&TestIdentity>,
) -> RawClient<TlsStream<TcpStream>> {
    let mut config = BundleVerifier::insecure().into_config().with_no_client_auth();
    if let Some(identity) = identity {
        config.client_auth_cert_resolver =
            Arc::new(SingleCertAndKey::from(key_pair_of_secret(&identity.secret).expect("a pair")));
    }
    let stream = TlsConnector::from(Arc::new(config))
        .connect("a.com".try_into().expect("a name"), connect(address).await.0)
        .await;
    RawClient(stream.expect("a client's certificate is judged later"))
}

/// Whether a request inside TLS gets a 200.
async fn is_served_over_tls(address: SocketAddr, identity: Option<&TestIdentity>) -> bool {
    let mut client = connect_tls(address, identity).await;
    let mut start = [0; 12];
    client.send(&post("")).await;
    client.0.read_exact(&mut start).await.is_ok() && &start == b"HTTP/1.1 200"
}

#[tokio::test]
async fn a_retry_takes_the_body_to_the_next_endpoint() {
    let good = TestEndpoint::Echo("good").run().await;
    for bad in
        [TestEndpoint::HangUp, TestEndpoint::Responds("HTTP/1.1 503 Busy\r\nContent-Length: 0\r\n\r\n")]
    {
        let bad = bad.run().await;
        let rule = json!({"retry": {"codes": [503], "backoff": "0s"}});
        let (_ingress, address) =
            TestGateway { rule, ..TestGateway::new("HTTP", &[bad.address, good.address]) }
                .start(&TestIdentity::new());
        for _ in 0..16 {
            assert!(exchange(address, "the order").await.ends_with("\nthe order"));
        }
    }
}

#[tokio::test]
async fn a_silent_mirror_gets_short_bodies_and_delays_nobody() {
    let main = TestEndpoint::Echo("main").run().await;
    let mirror = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let mut gateway = TestGateway::new("HTTP", &[main.address]);
    gateway.rule = json!({"filters": [{"requestMirror": {"backendRef": {"kind": "Service", "name": "s1", "port": 80}}}]});
    gateway.services.push(vec![mirror.local_addr().expect("bound")]);
    let (_ingress, address) = gateway.start(&TestIdentity::new());
    for body in [&"long".repeat(20_000), "short"] {
        assert!(exchange(address, body).await.ends_with(body));
    }
    let mut stream = mirror.accept().await.expect("a copy").0;
    let mut copy = Vec::new();
    while !copy.ends_with(b"\r\n\r\nshort") {
        copy.push(stream.read_u8().await.expect("the short body"));
    }
}

#[tokio::test]
async fn a_deadline_also_ends_a_body() {
    let half = TestEndpoint::Responds("HTTP/1.1 200 OK\r\nContent-Length: 8\r\n\r\nhalf");
    for (endpoint, limit, end) in [(TestEndpoint::Silent, "0s5ms", "in time\n"), (half, "2s", "half")] {
        let endpoint = endpoint.run().await;
        let rule = json!({"timeouts": {"request": limit}});
        let (_ingress, address) =
            TestGateway { rule, ..TestGateway::new("HTTP", &[endpoint.address]) }.start(&TestIdentity::new());
        let answer = exchange(address, "").await;
        assert!(answer.ends_with(end), "{answer}");
    }
}

#[tokio::test]
async fn certificates_are_checked_in_both_directions() {
    let identity = TestIdentity::new();
    let stranger = TestIdentity::new();
    let endpoint = TestEndpoint::Echo("a").run().await;
    let bundle = json!([{"kind": "ConfigMap"}]);
    let tls = json!({"frontend": {"default": {"validation": {"caCertificateRefs": bundle}}}});
    let (_inner, inner) =
        TestGateway { tls, ..TestGateway::new("HTTPS", &[endpoint.address]) }.start(&identity);
    let (_relay, relay) =
        TestGateway { mode: "Passthrough", ..TestGateway::new("TLS", &[inner]) }.start(&stranger);
    for (client, expected) in [(Some(&identity), true), (Some(&stranger), false), (None, false)] {
        assert_eq!(is_served_over_tls(relay, client).await, expected);
    }

    // One server throughout, which keeps the first connection in its pool.
    let mut outer = TestIngress::start_at_own_address();
    let presenting = json!({"backend": {"clientCertificateRef": {"kind": "Secret"}}});
    for (name, issuer, tls, expected) in [
        ("a.com", &identity, &presenting, 200),
        ("b.com", &identity, &presenting, 502),
        ("a.com", &stranger, &presenting, 502),
        ("a.com", &identity, &json!({}), 502),
    ] {
        let policy = Some(json!({"hostname": name, "caCertificateRefs": bundle}));
        let address = TestGateway { tls: tls.clone(), policy, ..TestGateway::new("HTTP", &[inner]) }
            .apply(&mut outer, issuer);
        assert_eq!(connect(address).await.get("a.com", "/").await.status, expected, "{name} {tls}");
    }
}

#[tokio::test]
async fn relayed_bytes_arrive_unchanged_and_outlive_their_route() {
    let identity = TestIdentity::new();
    let endpoint = TestEndpoint::Echo("a").run().await;
    let (_terminating, address) = TestGateway::new("TLS", &[endpoint.address]).start(&identity);
    assert!(is_served_over_tls(address, None).await);
    let (mut ingress, address) = TestGateway::new("TCP", &[endpoint.address]).start(&identity);
    let mut client = connect(address).await;
    assert_eq!(client.get("h", "/").await.body, "a\nget / http/1.1\nhost: h\n");
    ingress.server.set_table(IngressTable::default(), |_| None);
    assert_eq!(client.get("h", "/").await.status, 200);
    TcpStream::connect(address).await.expect_err("the port is closed");
}

#[tokio::test]
async fn a_flow_keeps_its_endpoint_while_the_route_has_it() {
    let bind = async || UdpSocket::bind("127.0.0.1:0").await.expect("a port");
    let client = bind().await;
    let servers = [bind().await, bind().await];
    let endpoints = servers.each_ref().map(|it| it.local_addr().expect("bound"));
    let mut ingress = TestIngress::start_at_own_address();
    let identity = TestIdentity::new();
    let mut sources = Vec::new();
    for (ready, server) in
        [(&endpoints[..1], &servers[0]), (&endpoints[..], &servers[0]), (&endpoints[1..], &servers[1])]
    {
        let address = TestGateway::new("UDP", ready).apply(&mut ingress, &identity);
        let mut buffer = vec![0; 65_536];
        client.send_to(&vec![1; 60_000], address).await.expect("sent");
        let (length, source) = server.recv_from(&mut buffer).await.expect("relayed");
        server.send_to(&buffer[..length], source).await.expect("sent");
        assert_eq!(client.recv_from(&mut buffer).await.expect("answered"), (60_000, address));
        sources.push(source);
    }
    assert_eq!(sources[0], sources[1]);
}
