//! Pod streams over REST: logs as a plain response, commands over a WebSocket, and refusals before
//! the upgrade.

use std::assert_matches;

use futures::SinkExt;
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::{WebSocketStream, client_async};
use xebec_json::json;

use super::*;
use crate::tests::streams::cluster;

pub(super) const EXEC: &str =
    "/api/v1/namespaces/default/pods/web/exec?container=a&command=ls&stdin=true&stdout=true";

pub(super) async fn rest() -> RestFixture {
    let (api, _) = cluster().await;
    let router = router(api.0.clone());
    RestFixture { api, router }
}

/// Opens a connection as the administrator.
pub(super) async fn connect(rest: &RestFixture) -> TcpStream {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound");
    let router = rest.router.clone().layer(axum::Extension(certificate("admin", "system:masters")));
    tokio::spawn(async move { axum::serve(listener, router).await });
    TcpStream::connect(address).await.expect("connects")
}

/// Opens a WebSocket as the administrator.
pub(super) async fn open(rest: &RestFixture, path: &str, protocol: &str) -> WebSocketStream<TcpStream> {
    let mut request = format!("ws://localhost{path}").into_client_request().expect("a request");
    request.headers_mut().insert("sec-websocket-protocol", protocol.parse().expect("a header"));
    let (socket, response) = client_async(request, connect(rest).await).await.expect("upgraded");
    assert_eq!(response.headers()["sec-websocket-protocol"], protocol);
    socket
}

#[tokio::test]
async fn command_output_and_exit_code_arrive_on_channels() {
    let rest = rest().await;
    let mut socket = open(&rest, EXEC, "v5.channel.k8s.io").await;
    for message in [&b"\0text"[..], b"\xff\0"] {
        socket.send(Message::binary(message)).await.expect("sent");
    }
    let mut messages = Vec::new();
    let end = loop {
        match socket.next().await {
            Some(Ok(Message::Binary(bytes))) => messages.push(bytes),
            end => break end,
        }
    };
    // kubectl treats a close frame without a code as a failure.
    assert_matches!(end, Some(Ok(Message::Close(Some(frame)))) if frame.code == 1000.into());
    let status: Value = serde_json::from_slice(&messages.pop().expect("a status")[1..]).expect("JSON");
    assert_eq!(status["details"]["causes"][0]["message"], "3");
    assert_eq!(messages, [&b"\x01"[..], b"\x01text"]);
}

#[tokio::test]
async fn logs_are_plain_text_and_truncated_on_errors() {
    let rest = rest().await;
    let request = TestRequest::new("GET", "/api/v1/namespaces/default/pods/web/log?container=a&tailLines=1");
    let response = rest.router.clone().oneshot(request.request).await.expect("infallible");
    assert_eq!(
        (response.status().as_u16(), &response.headers()["content-type"]),
        (200, &"text/plain".parse().expect("a header"))
    );
    let mut body = response.into_body().into_data_stream();
    assert_eq!(body.next().await.expect("a piece").expect("whole"), "a line\n");
    body.next().await.expect("an end").expect_err("the disk is gone");
    let both = rest
        .get("/api/v1/namespaces/default/pods/web/log?sinceSeconds=1&sinceTime=2026-01-01T00:00:00Z")
        .await;
    assert_eq!(both.code, 422, "{}", both.text());
}

/// Time is paused and advances when all tasks wait.
#[tokio::test(start_paused = true)]
async fn logs_end_with_the_refusal_when_the_permission_is_lost() {
    let rest = rest().await;
    let roles = "/apis/rbac.authorization.k8s.io/v1/namespaces/default";
    let rules = json!([{"apiGroups": [""], "resources": ["pods/log"], "verbs": ["get"]}]);
    rest.send("POST", &format!("{roles}/roles"), &json!({"metadata": {"name": "r"}, "rules": rules})).await;
    let group = "rbac.authorization.k8s.io";
    let binding = json!({"metadata": {"name": "r"}, "subjects": [{"kind": "User", "name": "jane", "apiGroup": group}],
        "roleRef": {"apiGroup": group, "kind": "Role", "name": "r"}});
    rest.send("POST", &format!("{roles}/rolebindings"), &binding).await;
    let request = TestRequest::new("GET", "/api/v1/namespaces/default/pods/web/log?container=a&follow=true");
    let response =
        rest.router.clone().oneshot(request.by("jane", "people").request).await.expect("infallible");
    let mut body = response.into_body().into_data_stream();
    assert_eq!(body.next().await.expect("a piece").expect("whole"), "a line\n");
    assert_eq!(rest.call(TestRequest::new("DELETE", &format!("{roles}/rolebindings/r"))).await.code, 200);
    let last = body.next().await.expect("a piece").expect("whole");
    let last = String::from_utf8_lossy(&last).into_owned();
    assert!(last.starts_with("pods/log \"web\" is forbidden: User \"jane\" cannot get resource"), "{last}");
    assert!(last.ends_with('\n'));
    body.next().await.expect("an end").expect_err("the body is truncated");
}

#[tokio::test]
async fn refusals_have_a_status_code_before_the_upgrade() {
    let rest = rest().await;
    let refused = async |method: &str, path: &str| rest.get_as(method, path).await;
    let plain = refused("GET", EXEC).await;
    assert_eq!(plain, "400 BadRequest: Upgrade request required: use a WebSocket");
    // A client whose WebSocket failed tries SPDY next. It must still get the pod's error.
    let missing = refused("POST", &EXEC.replace("/web/", "/none/")).await;
    assert_eq!(missing, "404 NotFound: pods \"none\" not found");
    let ports = refused("POST", "/api/v1/namespaces/default/pods/new/portforward").await;
    let detail = "400 BadRequest: unable to forward port because pod is not running. Current status=Pending";
    assert_eq!(ports, detail);
    let nothing = refused("GET", "/api/v1/namespaces/default/pods/web/attach?container=a").await;
    assert_eq!(nothing, "400 BadRequest: you must specify at least 1 of stdin, stdout, stderr");
    let stranger = rest.call(TestRequest::new("GET", EXEC).by("eve", "")).await;
    assert!(
        stranger.failure().starts_with(
            "403 Forbidden: pods/exec \"web\" is forbidden: User \"eve\" cannot create resource"
        )
    );
}

/// A WebSocket starts with a GET request but must not count as a read.
#[tokio::test]
async fn exec_needs_the_verb_create() {
    let rest = rest().await;
    let roles = "/apis/rbac.authorization.k8s.io/v1/namespaces/default";
    for (user, verb) in [("reader", "get"), ("runner", "create")] {
        let resources = ["pods/exec", "pods/attach", "pods/portforward"];
        let role = json!({"metadata": {"name": user}, "rules": [
            {"apiGroups": [""], "resources": resources, "verbs": [verb]}]});
        rest.send("POST", &format!("{roles}/roles"), &role).await;
        let group = "rbac.authorization.k8s.io";
        let binding = json!({"metadata": {"name": user},
            "subjects": [{"kind": "User", "name": user, "apiGroup": group}],
            "roleRef": {"apiGroup": group, "kind": "Role", "name": user}});
        rest.send("POST", &format!("{roles}/rolebindings"), &binding).await;
    }
    let pod = "/api/v1/namespaces/default/pods/web";
    let attach = format!("{pod}/attach?container=a&stdout=true");
    for path in [EXEC.to_owned(), attach, format!("{pod}/portforward?ports=80")] {
        let output =
            async |user: &str| rest.call(TestRequest::new("GET", &path).by(user, "people")).await.failure();
        let reader = output("reader").await;
        assert!(reader.contains("User \"reader\" cannot create resource \"pods/"), "{path}: {reader}");
        let runner = output("runner").await;
        assert_eq!(runner, "400 BadRequest: Upgrade request required: use a WebSocket", "{path}");
    }
}

impl RestFixture {
    /// The error of a request.
    async fn get_as(&self, method: &str, path: &str) -> String {
        self.call(TestRequest::new(method, path)).await.failure()
    }
}
