//! Webhook calls to a URL, and to a Service through the agent of its pod.

use std::time::Duration;

use axum::Router;
use axum::extract::Request;
use axum::response::Redirect;
use axum::routing::any;
use xebec_json::{Value, json};

use super::streams::cluster;
use super::tls_server::TlsServer;
use super::{TestServer, api, object, target};
use crate::outbound::{ClientCredentials, MAX_ANSWER_BYTES, WebhookClient};

const TIMEOUT: Duration = Duration::from_secs(30);

/// Answers with the request's method, path, body, and the headers that identify someone.
pub(super) async fn echo(request: Request) -> String {
    let (parts, body) = request.into_parts();
    let prefixes = ["authorization", "impersonate-", "x-remote-"];
    let headers =
        parts.headers.iter().filter(|(name, _)| prefixes.iter().any(|it| name.as_str().starts_with(it)));
    let mut headers: Vec<_> = headers.map(|(name, value)| format!(" {name}={value:?}")).collect();
    headers.sort();
    let body = axum::body::to_bytes(body, usize::MAX).await.expect("a body");
    format!("{} {} [{}]{}", parts.method, parts.uri, String::from_utf8_lossy(&body), headers.concat())
}

/// Creates the Service `web`, whose port 443 leads to this port of the pod `web`.
pub(super) async fn expose(api: &TestServer, port: u16) {
    let ip = "192.0.2.7";
    let status = json!({"status": {"podIP": ip, "podIPs": [{"ip": ip}]}});
    api.patch(&target("pods", "web").subresource("status"), status).await;
    let service = json!({"metadata": {"name": "web"}, "spec": {"ports": [{"name": "main", "port": 443}]}});
    api.create("services", object(service)).await;
    let slice = json!({"metadata": {"name": "web-1", "labels": {"kubernetes.io/service-name": "web"}},
        "addressType": "IPv4", "ports": [{"name": "main", "port": port}],
        "endpoints": [{"addresses": [ip], "targetRef": {"kind": "Pod", "name": "web"}}]});
    api.create("endpointslices", object(slice)).await;
}

async fn post(api: &TestServer, client: &WebhookClient) -> String {
    let answer = client.post(api.0.outbound(), b"{}".to_vec(), TIMEOUT).await;
    answer.map_or_else(|error| error.to_string(), |body| String::from_utf8_lossy(&body).into_owned())
}

#[tokio::test]
async fn calls_to_a_service_share_a_connection_while_the_pod_is_ready() {
    let (api, agent) = cluster().await;
    let server = TlsServer::start(Router::new().fallback(echo)).await;
    let service = json!({"namespace": "default", "name": "web", "path": "/check"});
    let client = WebhookClient::from_client_config(
        &json!({"service": service, "caBundle": server.ca_bundle()}).into(),
    );
    let failure = |why: &str| format!("Post \"https://web.default.svc:443/check?timeout=30s\": {why}");
    assert_eq!(post(&api, &client).await, failure("service \"web\" not found"));
    expose(&api, server.port()).await;
    for _ in 0..10 {
        assert_eq!(post(&api, &client).await, "POST /check?timeout=30s [{}]");
    }
    // A call may start before the connection of the last one is back in the pool.
    let connections = agent.take_requests();
    assert!(connections.len() <= 2, "{connections:?}");
    assert_eq!(connections[0], "connect to \"web\" at 192.0.2.7");
    let unready = json!({"endpoints": [{"addresses": ["192.0.2.7"], "conditions": {"ready": false},
        "targetRef": {"kind": "Pod", "name": "web"}}]});
    api.patch(&target("endpointslices", "web-1"), unready).await;
    assert_eq!(post(&api, &client).await, failure("no endpoints available for service \"web\""));
}

#[tokio::test]
async fn credentials_reach_the_server() {
    let (server, credentials) = TlsServer::start_mutual(Router::new().fallback(echo)).await;
    let get = async |credentials: ClientCredentials| {
        let client =
            WebhookClient::from_url(&server.url("/keys?a=b"), server.ca_pem().as_bytes(), &credentials);
        client.expect("a valid URL").get(TIMEOUT).await
    };
    let answer = get(ClientCredentials { token: "t".into(), ..credentials }).await;
    assert_eq!(answer.expect("admitted"), "GET /keys?a=b [] authorization=\"Bearer t\"");
    get(ClientCredentials::default()).await.expect_err("the server requires a certificate");
}

#[tokio::test]
async fn failed_calls_say_why() {
    let router = Router::new()
        .route("/slow", any(std::future::pending::<()>))
        .route("/moved", any(async || Redirect::temporary("/slow")))
        .route("/large", any(async || vec![0_u8; MAX_ANSWER_BYTES + 1]));
    let api = api().await;
    let server = TlsServer::start(router).await;
    let other = TlsServer::start(Router::new()).await;
    let config = |url: String, bundle: &str| json!({"url": url, "caBundle": bundle});
    for (config, expected) in [
        (server.client_config("/moved"), "the server answered 307 Temporary Redirect"),
        (server.client_config("/large"), "the answer exceeds 33554432 bytes"),
        (config(server.url("/"), &other.ca_bundle()), "tls: invalid peer certificate"),
        (config(server.url("/"), "Cg=="), "unable to load root certificates"),
        (
            config(server.url("/").replace("https", "http"), &server.ca_bundle()),
            "must have the form https://",
        ),
        (Value::Null, "exactly one of url or service is required"),
    ] {
        let error = post(&api, &WebhookClient::from_client_config(&config.into())).await;
        assert!(error.contains(expected), "{error}");
    }
    let slow = WebhookClient::from_client_config(&server.client_config("/slow").into());
    let error =
        slow.post(api.0.outbound(), Vec::new(), Duration::from_millis(20)).await.expect_err("no answer");
    assert!(error.to_string().ends_with("/slow?timeout=1s\": context deadline exceeded"), "{error}");
}
