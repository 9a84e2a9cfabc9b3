//! Authentication and authorization over REST.

use std::assert_matches;
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use futures::stream;
use tower::ServiceExt;
use xebec_json::json;

use super::{RestFixture, TestRequest};
use crate::fake::ProposalFault;

#[tokio::test]
async fn only_health_and_version_allow_anonymous_requests() {
    let rest = RestFixture::new().await;
    for path in ["/livez", "/readyz?exclude=token-keys", "/healthz", "/readyz/raft", "/version"] {
        assert_eq!(rest.call(TestRequest::new("GET", path).anonymous()).await.code, 200, "{path}");
    }
    for path in ["/api", "/apis", "/api/v1/pods", "/openapi/v3", "/nothing", "/"] {
        let output = rest.call(TestRequest::new("GET", path).anonymous()).await.failure();
        assert!(output.starts_with("401 Unauthorized: Unauthorized: no credentials"), "{path}: {output}");
    }
    let garbage = TestRequest::new("GET", "/livez").anonymous().header("authorization", "Bearer rubbish");
    assert_eq!(rest.call(garbage).await.code, 401, "credentials must be valid if present");
}

#[tokio::test]
async fn readiness_names_the_failed_check() {
    let rest = RestFixture::new().await;
    let verbose = rest.get("/readyz?verbose&exclude=token-keys").await;
    assert_eq!(verbose.text(), "[+]ping ok\n[+]raft ok\n[+]shutdown ok\nreadyz check passed\n");
    let without_keys = rest.get("/readyz").await;
    assert_eq!(
        (without_keys.code, without_keys.text().as_str()),
        (
            500,
            "[+]ping ok\n[+]raft ok\n[-]token-keys failed: see this master's log\n[+]shutdown ok\nreadyz check failed\n"
        )
    );
    assert_eq!(rest.get("/readyz/nothing").await.code, 404);
    rest.api.0.settings().shutdown.cancel();
    assert_eq!(rest.get("/readyz/shutdown").await.code, 500);
    assert_eq!(rest.get("/livez").await.text(), "ok");
}

#[tokio::test]
async fn roles_grant_access_to_paths() {
    let rest = RestFixture::new().await;
    let jane = |path: &str| TestRequest::new("GET", path).by("jane", "people");
    for path in ["/api", "/apis", "/api/v1", "/apis/apps/v1"] {
        assert_eq!(rest.call(jane(path)).await.code, 200, "{path}: discovery is open to authenticated users");
    }
    assert_eq!(
        rest.call(jane("/metrics")).await.failure(),
        r#"403 Forbidden: forbidden: User "jane" cannot get path "/metrics""#
    );
    let refused = rest.call(jane("/api/v1/namespaces/default/secrets/x")).await;
    assert_eq!(
        refused.failure(),
        r#"403 Forbidden: secrets "x" is forbidden: User "jane" cannot get resource "secrets" in API group "" in the namespace "default""#
    );
    let collection = TestRequest::new("DELETE", "/api/v1/namespaces/default/pods").by("jane", "people");
    assert!(rest.call(collection).await.failure().contains("cannot deletecollection resource"));
    let role =
        json!({"metadata": {"name": "m"}, "rules": [{"nonResourceURLs": ["/metrics*"], "verbs": ["get"]}]});
    let roles = "/apis/rbac.authorization.k8s.io/v1";
    assert_eq!(rest.send("POST", &format!("{roles}/clusterroles"), &role).await.code, 201);
    let binding = json!({"metadata": {"name": "m"}, "subjects": [{"kind": "User", "name": "jane", "apiGroup": "rbac.authorization.k8s.io"}],
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "m"}});
    rest.send("POST", &format!("{roles}/clusterrolebindings"), &binding).await;
    assert_eq!(rest.call(jane("/metrics/more")).await.code, 404, "the path is allowed but does not exist");
    assert_eq!(rest.call(jane("/metric")).await.code, 403);
}

#[tokio::test]
async fn masters_without_a_quorum_ask_clients_to_retry() {
    let fixture = crate::fake::FakeApiServer::new().await;
    let router = crate::rest::router(fixture.server.clone());
    let rest = RestFixture { api: super::TestServer(fixture.server.clone()), router };
    fixture.store.inject(ProposalFault::NoLeader);
    let map = json!({"metadata": {"name": "a"}});
    let away = rest.send("POST", "/api/v1/namespaces/default/configmaps", &map).await;
    assert_eq!((away.code, away.header("retry-after")), (503, "1"));
    let created = rest.send("POST", "/api/v1/namespaces/default/configmaps", &map).await;
    assert!(!created.header("audit-id").is_empty());
    assert_eq!(created.header("cache-control"), "no-cache, private");
}

#[tokio::test]
async fn impersonation_needs_permission_for_each_name() {
    let rest = RestFixture::new().await;
    let pods = "/api/v1/namespaces/default/pods";
    let acting = |request: TestRequest, user: &str| request.header("impersonate-user", user);
    assert!(
        rest.call(acting(TestRequest::new("GET", pods), "jane"))
            .await
            .failure()
            .contains(r#"User "jane" cannot list"#),
        "the administrator has only jane's permissions"
    );
    let both = acting(TestRequest::new("GET", pods), "jane").header("impersonate-group", "system:masters");
    assert_eq!(rest.call(both).await.code, 200);
    let joe = acting(TestRequest::new("GET", pods).by("joe", "people"), "admin");
    assert_eq!(
        rest.call(joe).await.failure(),
        r#"403 Forbidden: users "admin" is forbidden: User "joe" cannot impersonate resource "users" in API group "" at the cluster scope"#
    );
    let role = json!({"metadata": {"name": "i"}, "rules": [
        {"apiGroups": [""], "resources": ["users"], "resourceNames": ["jane"], "verbs": ["impersonate"]}]});
    let roles = "/apis/rbac.authorization.k8s.io/v1";
    rest.send("POST", &format!("{roles}/clusterroles"), &role).await;
    let binding = json!({"metadata": {"name": "i"}, "subjects": [{"kind": "User", "name": "joe", "apiGroup": "rbac.authorization.k8s.io"}],
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "i"}});
    rest.send("POST", &format!("{roles}/clusterrolebindings"), &binding).await;
    let jane = acting(TestRequest::new("GET", "/apis").by("joe", "people"), "jane");
    assert_eq!(rest.call(jane).await.code, 200);
    let masters = acting(TestRequest::new("GET", pods).by("joe", "people"), "jane");
    let masters = rest.call(masters.header("impersonate-group", "system:masters")).await;
    assert!(masters.failure().contains(r#"cannot impersonate resource "groups""#), "{}", masters.text());
    let unknown = acting(TestRequest::new("GET", pods), "jane").header("impersonate-id", "7");
    assert_eq!(rest.call(unknown).await.code, 400);
    assert_eq!(rest.call(TestRequest::new("GET", pods).header("impersonate-group", "x")).await.code, 400);
}

/// Slow senders use only their own share of the slots, and only for a limited time.
#[tokio::test(start_paused = true)]
async fn stalled_bodies_do_not_block_other_writers() {
    const MAPS: &str = "/api/v1/namespaces/default/configmaps";
    let rest = RestFixture::new().await;
    let role = json!({"metadata": {"name": "w"}, "rules": [
        {"apiGroups": [""], "resources": ["configmaps"], "verbs": ["create"]}]});
    let roles = "/apis/rbac.authorization.k8s.io/v1";
    rest.send("POST", &format!("{roles}/clusterroles"), &role).await;
    let binding = json!({"metadata": {"name": "w"}, "subjects": [{"kind": "Group", "name": "people", "apiGroup": "rbac.authorization.k8s.io"}],
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "w"}});
    rest.send("POST", &format!("{roles}/clusterrolebindings"), &binding).await;
    let slots = rest.api.0.settings().max_in_flight;
    let slow = || Body::from_stream(stream::pending::<Result<Bytes, std::io::Error>>());
    let waiting: Vec<_> = (0..slots)
        .map(|_| TestRequest::new("POST", MAPS).by("eve", "people").body("application/json", slow()).request)
        .map(|request| tokio::spawn(rest.router.clone().oneshot(request)))
        .collect();
    // By then all of them are being received.
    tokio::time::sleep(Duration::from_secs(1)).await;
    let map = |name: &str| json!({"metadata": {"name": name}});
    let created = rest.call(TestRequest::new("POST", MAPS).by("jane", "people").json(&map("a"))).await;
    assert_eq!(created.code, 201, "{}", created.text());
    let mut late = 0;
    for response in waiting {
        let code = response.await.expect("it does not panic").expect("infallible").status().as_u16();
        assert_matches!(code, 429 | 504, "{code}");
        late += usize::from(code == 504);
    }
    assert_eq!(late, slots / 4, "requests that held a slot time out");
    let created = rest.call(TestRequest::new("POST", MAPS).by("eve", "people").json(&map("b"))).await;
    assert_eq!(created.code, 201, "{}", created.text());
}
