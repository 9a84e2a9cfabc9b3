//! Requests that client-go does not make by itself, with the answers that kube-apiserver gives.

use xebec_json::json;

use super::{RestFixture, TestRequest};

const DEFAULT: &str = "/api/v1/namespaces/default";
const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1/namespaces/default";

#[tokio::test]
async fn put_creates_some_kinds_but_revives_nothing() {
    let rest = RestFixture::new().await;
    let new = json!({"metadata": {"name": "a"}});
    let path = format!("{DEFAULT}/endpoints/a");
    let created = rest.send("PUT", &path, &new).await;
    assert_eq!(created.code, 201);
    assert_eq!(rest.send("PUT", &path, &new).await.code, 200);
    assert_eq!(rest.call(TestRequest::new("DELETE", &path)).await.code, 200);
    assert_eq!(rest.send("PUT", &path, &created.json()).await.code, 404);
    assert_eq!(rest.send("PUT", &format!("{DEFAULT}/configmaps/a"), &new).await.code, 404);
}

#[tokio::test]
async fn put_that_creates_needs_the_right_to_create() {
    let rest = RestFixture::new().await;
    let rule = json!({"apiGroups": [""], "resources": ["endpoints"], "verbs": ["update"]});
    let role = json!({"metadata": {"name": "r"}, "rules": [rule]});
    let binding = json!({"metadata": {"name": "r"}, "roleRef": {"kind": "Role", "name": "r"},
        "subjects": [{"kind": "User", "name": "ann"}]});
    assert_eq!(rest.send("PUT", &format!("{RBAC}/roles/r"), &role).await.code, 201);
    assert_eq!(rest.send("PUT", &format!("{RBAC}/rolebindings/r"), &binding).await.code, 201);
    let put = TestRequest::new("PUT", &format!("{DEFAULT}/endpoints/a")).by("ann", "team");
    let failure = rest.call(put.json(&json!({"metadata": {"name": "a"}}))).await.failure();
    assert!(failure.starts_with("403") && failure.contains("cannot create"), "{failure}");
}

#[tokio::test]
async fn collection_of_bindings_binds_a_pod() {
    let rest = RestFixture::new().await;
    rest.api.create("pods", crate::tests::pod("p")).await;
    let binding = json!({"metadata": {"name": "p"}, "target": {"name": "n1"}});
    let path = format!("{DEFAULT}/bindings");
    assert_eq!(rest.call(TestRequest::new("POST", &path).by("ann", "team").json(&binding)).await.code, 403);
    assert_eq!(rest.send("POST", &path, &binding).await.code, 201);
    assert_eq!(rest.get(&format!("{DEFAULT}/pods/p")).await.json()["spec"]["nodeName"], "n1");
    assert_eq!(rest.get(&path).await.code, 405);
}

#[tokio::test]
async fn paged_list_at_a_revision_shows_that_revision() {
    let rest = RestFixture::new().await;
    let path = format!("{DEFAULT}/configmaps");
    let first = rest.api.create("configmaps", crate::tests::config_map("a", "1")).await;
    rest.api.create("configmaps", crate::tests::config_map("b", "1")).await;
    for (limit, count) in [(5, 1), (0, 2), (-1, 2)] {
        let list =
            rest.get(&format!("{path}?resourceVersion={}&limit={limit}", first.resource_version())).await;
        assert_eq!(list.json()["items"].as_array().map(Vec::len), Some(count), "{}", list.text());
    }
}

#[tokio::test]
async fn system_priority_classes_exist_and_stay() {
    let rest = RestFixture::new().await;
    let path = "/apis/scheduling.k8s.io/v1/priorityclasses/system-node-critical";
    assert_eq!(rest.call(TestRequest::new("DELETE", path)).await.code, 403);
    assert_eq!(rest.get(path).await.json()["value"], 2_000_001_000);
}

#[tokio::test]
async fn api_versions_name_the_address_of_the_server() {
    let rest = RestFixture::new().await;
    let versions = rest.call(TestRequest::new("GET", "/api").header("host", "a.test:6443")).await.json();
    assert_eq!(versions["serverAddressByClientCIDRs"][0]["serverAddress"], "a.test:6443");
}
