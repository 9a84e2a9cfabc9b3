//! The `proxy` subresources, through an agent to servers on loopback.

use axum::extract::WebSocketUpgrade;
use axum::response::{Html, Redirect, Response};
use axum::routing::any;
use futures::SinkExt;
use tokio_tungstenite::tungstenite::Message;
use xebec_json::json;

use super::shares::{allow_teams, start};
use super::streams::{open, rest};
use super::*;
use crate::tests::outbound::{echo, expose};
use crate::tests::rbac::{binding, put};
use crate::tests::streams::cluster;
use crate::tests::tls_server::TlsServer;
use crate::tests::{object, target, user};

const NAMESPACE: &str = "/api/v1/namespaces/default";

async fn echo_socket(upgrade: WebSocketUpgrade) -> Response {
    upgrade.protocols(["chat"]).on_upgrade(async |mut socket| {
        while let Some(Ok(message)) = socket.recv().await
            && socket.send(message).await.is_ok()
        {}
    })
}

/// A cluster whose pod and Service `web` lead to a web server, and that server's port.
async fn web_cluster() -> (RestFixture, u16) {
    let rest = rest().await;
    let port = start_site(&rest).await;
    (rest, port)
}

/// Returns the server's port.
async fn start_site(rest: &RestFixture) -> u16 {
    let site = Router::new()
        .route("/page", any(async || Html("<a href=\"/next\">test</a>")))
        .route("/moved", any(async || Redirect::temporary("/page")))
        .route(
            "/endless",
            any(async || Body::from_stream(futures::stream::pending::<std::io::Result<Bytes>>())),
        )
        .route("/socket", any(echo_socket))
        .fallback(echo);
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let port = listener.local_addr().expect("bound").port();
    tokio::spawn(async move { axum::serve(listener, site).await });
    expose(&rest.api, port).await;
    let addresses =
        json!([{"type": "Hostname", "address": "n1"}, {"type": "InternalIP", "address": "192.0.2.1"}]);
    let node = json!({"metadata": {"name": "n1"}, "status": {"addresses": addresses}});
    rest.api.create("nodes", object(node.clone())).await;
    rest.send("PUT", "/api/v1/nodes/n1/status", &node).await;
    port
}

#[tokio::test]
async fn every_method_reaches_pods_services_and_nodes() {
    let (rest, port) = web_cluster().await;
    let secure = TlsServer::start(Router::new().fallback(echo)).await;
    for object in [
        format!("{NAMESPACE}/pods/web:{port}"),
        format!("{NAMESPACE}/pods/https:web:{}", secure.port()),
        format!("{NAMESPACE}/services/http:web:main"),
        format!("{NAMESPACE}/services/web:443"),
        format!("/api/v1/nodes/n1:{port}"),
    ] {
        for method in ["DELETE", "OPTIONS", "PATCH", "POST", "PUT"] {
            let request =
                TestRequest::new(method, &format!("{object}/proxy?a=b")).header("x-remote-user", "root");
            assert_eq!(rest.call(request.body("", "data")).await.text(), format!("{method} /?a=b [data]"));
        }
        assert_eq!(rest.get(&format!("{object}/proxy/a%2Fb//c/")).await.text(), "GET /a%2Fb//c/ []");
        assert_eq!(rest.call(TestRequest::new("HEAD", &format!("{object}/proxy/"))).await.code, 200);
    }
}

#[tokio::test]
async fn only_connections_into_the_network_of_a_pod_are_kept() {
    const CALLS: usize = 10;
    let (api, agent) = cluster().await;
    let rest = RestFixture { router: router(api.0.clone()), api };
    let port = start_site(&rest).await;
    let containers = json!([{"name": "a", "image": "b"}]);
    let spec = json!({"nodeName": "n1", "hostNetwork": true, "containers": containers});
    rest.api.create("pods", object(json!({"metadata": {"name": "host"}, "spec": spec}))).await;
    let status = json!({"status": {"podIP": "192.0.2.1", "podIPs": [{"ip": "192.0.2.1"}]}});
    rest.api.patch(&target("pods", "host").subresource("status"), status).await;
    let count_connections = async |object: &str| {
        for _ in 0..CALLS {
            assert_eq!(rest.get(&format!("{object}:{port}/proxy/")).await.text(), "GET / []");
        }
        agent.take_requests().len()
    };
    assert_eq!(count_connections(&format!("{NAMESPACE}/pods/host")).await, CALLS);
    assert_eq!(count_connections("/api/v1/nodes/n1").await, CALLS);
    // A call may start before the connection of the last one is back in the pool.
    assert!(count_connections(&format!("{NAMESPACE}/pods/web")).await < CALLS);

    let mut socket = open(&rest, &format!("{NAMESPACE}/pods/host:{port}/proxy/socket"), "chat").await;
    socket.send(Message::text("hello")).await.expect("sent");
    assert_eq!(socket.next().await.expect("open").expect("a message"), Message::text("hello"));
}

#[tokio::test]
async fn redirects_links_and_upgrades_lead_through_the_proxy() {
    let (rest, _) = web_cluster().await;
    let proxy = format!("{NAMESPACE}/services/web:main/proxy");
    let root = rest.get(&format!("{proxy}?a=ä")).await;
    assert_eq!((root.code, root.header("location")), (301, &*format!("{proxy}/?a=ä")));
    assert_eq!(rest.get(&format!("{proxy}/moved")).await.header("location"), format!("{proxy}/page"));
    assert_eq!(rest.get(&format!("{proxy}/page")).await.text(), format!("<a href=\"{proxy}/next\">test</a>"));
    let mut socket = open(&rest, &format!("{proxy}/socket"), "chat").await;
    socket.send(Message::text("hello")).await.expect("sent");
    assert_eq!(socket.next().await.expect("open").expect("a message"), Message::text("hello"));
}

#[tokio::test]
async fn a_proxied_stream_ends_with_its_credentials() {
    let (rest, _) = web_cluster().await;
    let account = json!({"kind": "ServiceAccount", "name": "bot"});
    put(&rest.api, binding("RoleBinding", "bot", ("ClusterRole", "edit"), account)).await;
    let bot = rest.api.create("serviceaccounts", object(json!({"metadata": {"name": "bot"}}))).await;
    let request = TestRequest::new("GET", &format!("{NAMESPACE}/services/web:main/proxy/endless"))
        .header("impersonate-user", "system:serviceaccount:default:bot")
        .header("impersonate-uid", bot.uid());
    let response = rest.router.clone().oneshot(request.request).await.expect("infallible");
    assert_eq!(response.status(), 200);
    assert_eq!(
        rest.call(TestRequest::new("DELETE", &format!("{NAMESPACE}/serviceaccounts/bot"))).await.code,
        200
    );
    let body = tokio::time::timeout(std::time::Duration::from_secs(30), response.into_body().collect()).await;
    let refusal = body.expect("the body ends").expect_err("with an error").to_string();
    assert!(refusal.contains("ServiceAccount was deleted"), "{refusal}");
}

#[tokio::test]
async fn the_master_answers_for_the_kubelet() {
    let (rest, _) = web_cluster().await;
    assert_eq!(rest.get("/api/v1/nodes/n1/proxy/healthz").await.text(), "ok");
    let pods = rest.get("/api/v1/nodes/n1:10250/proxy/pods").await.json();
    assert_eq!((&pods["items"][0]["metadata"]["name"], &pods["items"][1]), (&json!("web"), &Value::Null));
    assert_eq!(rest.get("/api/v1/nodes/n1/proxy/configz").await.code, 404);
}

#[tokio::test]
async fn refusals_say_why() {
    let (rest, port) = web_cluster().await;
    let external =
        json!({"metadata": {"name": "out"}, "spec": {"type": "ExternalName", "externalName": "localhost"}});
    rest.api.create("services", object(external)).await;
    for (object, expected) in [
        ("pods/none", "404 NotFound: pods \"none\" not found"),
        ("pods/new", "400 BadRequest: address not allowed: Pod \"new\" has no routable IP address"),
        ("pods/web:http", "400 BadRequest: port: \"http\" must be 1 to 65535"),
        ("pods/ftp:web:21", "400 BadRequest: name: \"ftp:web:21\" must be NAME,"),
        ("pods/web:81", "error trying to reach service: dial tcp 192.0.2.7:81: connection refused"),
        ("services/web:1", "503 ServiceUnavailable: no service port \"1\" found for service \"web\""),
        (&format!("services/out:{port}"), "the proxy reaches only pods"),
    ] {
        let failure = rest.get(&format!("{NAMESPACE}/{object}/proxy/")).await.failure();
        assert!(failure.contains(expected), "{failure}");
    }
    let stranger = TestRequest::new("POST", &format!("{NAMESPACE}/pods/web/proxy/")).by("eve", "people");
    let failure = rest.call(stranger).await.failure();
    assert!(failure.contains("User \"eve\" cannot create resource \"pods/proxy\""), "{failure}");
}

#[tokio::test]
async fn a_policy_can_deny_a_proxied_path() {
    let (rest, _) = web_cluster().await;
    let proxy = format!("{NAMESPACE}/services/web:main/proxy");
    let rule = json!({"operations": ["CONNECT"], "apiGroups": [""], "apiVersions": ["v1"],
        "resources": ["services/proxy"], "resourceNames": ["web"]});
    let policy = json!({"matchConstraints": {"resourceRules": [rule]},
        "validations": [{"expression": "object.kind == 'ServiceProxyOptions' && object.path != '/admin'"}]});
    let binding = json!({"policyName": "p", "validationActions": ["Deny"]});
    for (plural, spec) in
        [("validatingadmissionpolicies", policy), ("validatingadmissionpolicybindings", binding)]
    {
        rest.api.create(plural, object(json!({"metadata": {"name": "p"}, "spec": spec}))).await;
    }
    for (path, code) in [("page", 200), ("admin", 422), ("%61dmin", 422)] {
        assert_eq!(rest.get(&format!("{proxy}/{path}")).await.code, code, "{path}");
    }
}

#[tokio::test]
async fn hanging_requests_and_streams_cost_only_their_tenant() {
    let (rest, port) = web_cluster().await;
    allow_teams(&rest).await;
    let eve = user("eve", &[]);
    let mut held = Vec::from_iter(std::iter::from_fn(|| rest.api.0.user_slots().take_stream_slot(&eve).ok()));
    assert_eq!(held.len(), 1024);
    held.pop();
    for path in [
        &format!("pods/web:{port}/proxy/endless"),
        "services/web:main/proxy/endless",
        "pods/web/log?container=a&follow=true",
    ] {
        let mut open = Vec::new();
        for name in ["eve", "eve", "jane"] {
            let request = TestRequest::new("GET", &format!("{NAMESPACE}/{path}")).by(name, "teams");
            open.push(start(&rest.router, request).await);
        }
        assert_eq!(Vec::from_iter(open.iter().map(|it| it.status().as_u16())), [200, 429, 200], "{path}");
    }
}
