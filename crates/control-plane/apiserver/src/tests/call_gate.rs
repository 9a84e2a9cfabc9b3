//! The authentication of gRPC calls, called as hyper calls it.

use std::convert::Infallible;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use bytes::Bytes;
use futures::stream;
use http::{Request, Response};
use tokio::time::Instant;
use tonic::service::Routes;
use tonic::{Code, Status};
use tower::ServiceExt as _;
use xebec_json::json;
use xebec_rpc::object::decode;
use xebec_rpc::v1;
use xebec_rpc::v1::resources_client::ResourcesClient;
use xebec_rpc::v1::resources_server::ResourcesServer;

use super::{TestServer, api, certificate, config_map, object};
use crate::Target;
use crate::grpc::{ResourcesService, guard};

fn grpc_router(api: &TestServer) -> Router {
    let routes = Routes::new(ResourcesServer::new(ResourcesService::new(api.0.clone())));
    guard(routes.prepare().into_axum_router(), api.0.clone())
}

/// A call whose message never arrives, by a member of a group or without credentials.
fn stalled_call(method: &str, user: Option<(&str, &str)>) -> Request<Body> {
    let body = Body::from_stream(stream::pending::<Result<Bytes, Infallible>>());
    let mut request = Request::post(method).body(body).expect("a request");
    if let Some((name, group)) = user {
        request.extensions_mut().insert(certificate(name, group));
    }
    request
}

fn status(response: &Response<Body>) -> (Code, String) {
    let status = Status::from_header_map(response.headers()).expect("a status");
    (status.code(), status.message().to_owned())
}

#[tokio::test(start_paused = true)]
async fn unauthenticated_messages_are_not_awaited() {
    let grpc_router = grpc_router(&api().await);
    let unknown =
        "Unauthorized: no credentials: present a client certificate of this cluster's CA, or a bearer token";
    for (method, user, seconds, expected) in [
        ("/xebec.v1.Resources/Create", None, 0, (Code::Unauthenticated, unknown)),
        ("/xebec.v1.Resources/Watch", None, 0, (Code::Unauthenticated, unknown)),
        ("/xebec.v1.Nowhere/At", None, 0, (Code::Unauthenticated, unknown)),
        (
            "/xebec.v1.Resources/Create",
            Some(("jane", "people")),
            30,
            (Code::DeadlineExceeded, "the message did not arrive within 30s"),
        ),
        ("/xebec.v1.Nowhere/At", Some(("jane", "people")), 0, (Code::Unimplemented, "")),
    ] {
        let started_at = Instant::now();
        let response = grpc_router.clone().oneshot(stalled_call(method, user)).await.expect("infallible");
        assert_eq!(
            (started_at.elapsed().as_secs(), status(&response)),
            (seconds, (expected.0, expected.1.to_owned())),
            "{method}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn joining_nodes_have_a_deadline_and_size_limit() {
    let api = api().await;
    // Stands for a service that reads its message.
    let read = |request: Request<Body>| async move {
        match axum::body::to_bytes(request.into_body(), usize::MAX).await {
            Ok(bytes) => format!("{} bytes", bytes.len()),
            Err(error) => error.to_string(),
        }
    };
    let grpc_router = guard(Router::new().fallback(read), api.0.clone());
    let call = async |request: Request<Body>| {
        let response = grpc_router.clone().oneshot(request).await.expect("infallible");
        let bytes = axum::body::to_bytes(response.into_body(), usize::MAX).await.expect("a text");
        String::from_utf8_lossy(&bytes).into_owned()
    };
    for method in ["/xebec.v1.Nodes/Join", "/xebec.v1.Cluster/JoinMaster", "/grpc.health.v1.Health/Watch"] {
        let started_at = Instant::now();
        let late = call(stalled_call(method, None)).await;
        assert!(late.contains("the message did not arrive within 5s"), "{method}: {late}");
        assert_eq!(started_at.elapsed(), Duration::from_secs(5), "{method}");
        let sized = |bytes: usize| Request::post(method).body(Body::from(vec![0; bytes])).expect("a request");
        assert_eq!(call(sized(64 * 1024)).await, "65536 bytes", "{method}");
        let large = call(sized(64 * 1024 + 1)).await;
        assert!(large.contains("the message is too large"), "{method}: {large}");
    }
}

#[tokio::test]
async fn impersonation_has_only_the_permissions_of_the_target() {
    let api = api().await;
    api.create("configmaps", config_map("a", "1")).await;
    let roles = "rbac.authorization.k8s.io";
    for value in [
        json!({"apiVersion": format!("{roles}/v1"), "kind": "ClusterRole", "metadata": {"name": "proxy"}, "rules": [
            {"apiGroups": [""], "resources": ["configmaps"], "verbs": ["*"]},
            {"apiGroups": [""], "resources": ["users"], "resourceNames": ["jane"], "verbs": ["impersonate"]}]}),
        json!({"apiVersion": format!("{roles}/v1"), "kind": "ClusterRoleBinding", "metadata": {"name": "proxy"},
            "roleRef": {"apiGroup": roles, "kind": "ClusterRole", "name": "proxy"},
            "subjects": [{"kind": "User", "apiGroup": roles, "name": "proxy"}]}),
    ] {
        let object = object(value);
        let target = Target::from_object(&object).expect("a kind");
        api.0.create(&super::admin(), &target, object).await.expect("created");
    }
    let grpc_router = grpc_router(&api);
    let get = async |headers: &[(&'static str, &str)]| {
        let target = v1::Target {
            version: "v1".into(),
            resource: "configmaps".into(),
            namespace: "default".into(),
            name: "a".into(),
            ..v1::Target::default()
        };
        let mut request =
            tonic::Request::new(v1::GetRequest { target: Some(target), ..v1::GetRequest::default() });
        request.extensions_mut().insert(certificate("proxy", "people"));
        for (name, value) in headers {
            request.metadata_mut().append(*name, value.parse().expect("ASCII"));
        }
        let response = ResourcesClient::new(grpc_router.clone()).get(request).await;
        response.map(|response| decode(response.into_inner().object).expect("an object").name().to_owned())
    };
    assert_eq!(get(&[]).await.expect("the proxy itself has access"), "a");
    for (headers, expected) in [
        (&[("impersonate-user", "jane")][..], r#"User "jane" cannot get resource "configmaps""#),
        (&[("impersonate-user", "joe")], r#"User "proxy" cannot impersonate resource "users""#),
        (
            &[("impersonate-user", "jane"), ("impersonate-group", "system:masters")],
            r#"User "proxy" cannot impersonate resource "groups""#,
        ),
        (&[("impersonate-group", "system:masters")], "requires impersonate-user"),
        (&[("impersonate-user", "jane"), ("impersonate-uid", "7")], r#"impersonate resource "uids""#),
        (&[("impersonate-user", "jane"), ("impersonate-extra-a", "b")], r#"resource "userextras/a""#),
    ] {
        let refused = get(headers).await.expect_err(expected);
        assert!(refused.message().contains(expected), "{headers:?}: {}", refused.message());
    }
}
