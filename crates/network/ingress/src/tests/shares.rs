//! Whatever the clients of one namespace hold, the site of another one answers.

use std::sync::Arc;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsConnector;
use xebec_ingress_routes::{IngressSources, build_ingress_table};
use xebec_json::json;
use xebec_transport::bundle_verifier::BundleVerifier;

use super::test_endpoint::{RunningEndpoint, TestEndpoint};
use super::test_ingress::{TestIngress, catalog, nginx_annotations, object, service_objects};

const LIMIT: usize = 8;
const SHARE: usize = 6;
const REFUSAL: &str =
    "503 Service Unavailable: the namespace has used up its share of the running requests\n";
const UPGRADE: &str = "Connection: Upgrade\r\nUpgrade: websocket\r\n";
const LONG_BODY: &str = "Content-Length: 9\r\n";

/// The namespaces `greedy` and `modest`, each with a host of that name. The test plays the endpoint of the first.
struct TwoTeams {
    ingress: TestIngress,
    greedy: TcpListener,
    _modest: RunningEndpoint,
}

impl TwoTeams {
    async fn start(greedy_annotations: &str) -> Self {
        Self::with_unanswered_limit(greedy_annotations, LIMIT).await
    }

    async fn with_unanswered_limit(greedy_annotations: &str, limit: usize) -> Self {
        let greedy = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let modest = TestEndpoint::Echo("modest").run().await;
        let mut ingresses = Vec::new();
        let mut services = Vec::new();
        let mut slices = Vec::new();
        for (team, endpoint, annotations) in [
            ("greedy", greedy.local_addr().expect("bound"), greedy_annotations),
            ("modest", modest.address, ""),
        ] {
            let [service, slice] =
                service_objects([&[endpoint][..]].into_iter(), "TCP").map(|mut objects| {
                    Arc::make_mut(&mut objects[0]).set(&["metadata", "namespace"], team);
                    objects
                });
            services.extend(service);
            slices.extend(slice);
            let paths = json!([{"backend": {"service": {"name": "s0", "port": {"number": 80}}}}]);
            ingresses.push(object(&json!({
                "metadata": {"namespace": team, "name": "i", "annotations": nginx_annotations(annotations)},
                "spec": {"ingressClassName": "xebec", "rules": [{"host": team, "http": {"paths": paths}}]},
            })));
        }
        let table = build_ingress_table(&IngressSources {
            ingresses: &ingresses,
            classes: &[],
            services: &catalog(services, slices),
            secrets: &[],
            owners: &Default::default(),
        });
        Self { ingress: TestIngress::with_limits(table, LIMIT, limit), greedy, _modest: modest }
    }

    async fn accept_request(&self) -> TcpStream {
        let (mut endpoint, _) = self.greedy.accept().await.expect("the ingress connects");
        assert!(endpoint.read(&mut [0; 4096]).await.expect("a request") > 0);
        endpoint
    }

    async fn assert_only_greedy_is_refused(&self) {
        let refusal = self.ingress.get("greedy", "/").await;
        assert_eq!((refusal.body.as_str(), refusal.field("connection")), (REFUSAL, Some("close")));
        assert_eq!(self.ingress.get("modest", "/").await.status, 200);
    }
}

#[tokio::test]
async fn a_request_counts_wherever_it_waits() {
    for (annotations, request_fields, response, admitted) in [
        ("", "", None, SHARE),
        ("", LONG_BODY, None, SHARE),
        ("", LONG_BODY, Some(("204 No Content", "")), SHARE),
        ("", "", Some(("200 OK", "Transfer-Encoding: chunked\r\n")), SHARE),
        ("", UPGRADE, Some(("101 Switching Protocols", UPGRADE)), SHARE),
        ("auth-url=http://s0.greedy.svc/check", "", None, SHARE),
        ("backend-protocol=HTTPS proxy-connect-timeout=60", "", None, SHARE / 2),
    ] {
        let teams = TwoTeams::start(annotations).await;
        let mut held = Vec::new();
        for _ in 0..admitted {
            let mut client = teams.ingress.connect().await;
            client.send(&format!("GET / HTTP/1.1\r\nHost: greedy\r\n{request_fields}\r\n")).await;
            let mut endpoint = teams.accept_request().await;
            if let Some((status, fields)) = response {
                endpoint
                    .write_all(format!("HTTP/1.1 {status}\r\n{fields}\r\n").as_bytes())
                    .await
                    .expect("sent");
                assert_eq!(client.response().await.status.to_string(), status[..3]);
            }
            held.push((client, endpoint));
        }
        teams.assert_only_greedy_is_refused().await;
    }
}

#[tokio::test]
async fn the_lower_limit_for_a_hanging_site_spares_answers_that_have_begun() {
    let teams = TwoTeams::with_unanswered_limit("", 2).await;
    let mut held = Vec::new();
    for is_answered in [true, true, false] {
        let mut client = teams.ingress.connect().await;
        client.send("GET / HTTP/1.1\r\nHost: greedy\r\n\r\n").await;
        let mut endpoint = teams.accept_request().await;
        if is_answered {
            endpoint.write_all(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n").await.expect("sent");
            assert_eq!(client.response().await.status, 200);
        }
        held.push((client, endpoint));
    }
    teams.assert_only_greedy_is_refused().await;
}

#[tokio::test]
async fn each_http2_stream_counts_until_it_ends() {
    let teams = TwoTeams::start("").await;
    let (mut client, connection) =
        h2::client::handshake(teams.ingress.connect().await.0).await.expect("HTTP/2");
    tokio::spawn(connection);
    for _ in 0..2 {
        let mut held = Vec::new();
        for _ in 0..SHARE {
            client = client.ready().await.expect("open");
            let request = http::Request::get("http://greedy/").body(()).expect("a request");
            let (response, _) = client.send_request(request, true).expect("sent");
            held.push((response, teams.accept_request().await));
        }
        teams.assert_only_greedy_is_refused().await;
        for (response, endpoint) in held {
            drop(endpoint);
            assert_eq!(response.await.expect("answered").status(), 502);
        }
    }
}

#[tokio::test]
async fn a_relayed_connection_counts_as_a_request() {
    let teams = TwoTeams::start("ssl-passthrough=true").await;
    let tls = TlsConnector::from(Arc::new(BundleVerifier::insecure().into_config().with_no_client_auth()));
    let mut held = Vec::new();
    for _ in 0..SHARE {
        let stream = TcpStream::connect(teams.ingress.https).await.expect("listening");
        tokio::spawn(tls.connect("greedy".try_into().expect("a name"), stream));
        held.push(teams.accept_request().await);
    }
    teams.assert_only_greedy_is_refused().await;
}

#[tokio::test]
async fn idle_clients_make_room_and_a_waiting_one_stays() {
    let teams = TwoTeams::start("").await;
    let mut waiting = teams.ingress.connect().await;
    waiting.send("GET / HTTP/1.1\r\nHost: greedy\r\n\r\n").await;
    let mut endpoint = teams.accept_request().await;
    let mut idle = Vec::new();
    for _ in 1..LIMIT {
        let mut client = teams.ingress.connect().await;
        assert_eq!(client.get("nobody", "/").await.status, 404);
        idle.push(client);
    }
    assert_eq!(teams.ingress.get("modest", "/").await.status, 200);
    endpoint.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await.expect("sent");
    assert_eq!(waiting.response().await.status, 204);
}
