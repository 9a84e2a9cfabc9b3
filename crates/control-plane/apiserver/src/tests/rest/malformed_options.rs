//! No malformed option widens a request, and a collection's delete keeps to what it was given.

use xebec_json::json;

use super::{RestFixture, TestRequest};
use crate::tests::config_map;

const MAPS: &str = "/api/v1/namespaces/default/configmaps";

async fn with_three_maps() -> RestFixture {
    let rest = RestFixture::new().await;
    for name in ["a", "b", "c"] {
        rest.api.create("configmaps", config_map(name, name)).await;
    }
    rest
}

fn names(rest: &RestFixture) -> String {
    rest.api.0.state().list("configmaps", Some("default")).map(|(_, name, _)| name.to_string()).collect()
}

async fn delete(rest: &RestFixture, suffix: &str) -> u16 {
    rest.call(TestRequest::new("DELETE", &format!("{MAPS}{suffix}"))).await.code
}

#[tokio::test]
async fn a_malformed_query_changes_nothing() {
    let rest = with_three_maps().await;
    for (suffix, code) in [
        ("?labelSelector=,", 400),
        ("?labelSelector=app=a,", 400),
        ("?labelSelector=,app=a", 400),
        ("?labelSelector=app,+,app", 400),
        ("?labelSelector=%C2%A0", 400),
        ("?fieldSelector=,", 400),
        ("?continue=x", 400),
        ("?resourceVersion=x", 400),
        ("?dryRun=", 422),
        ("/a?dryRun", 422),
        ("?limit=", 422),
        ("?timeoutSeconds=x", 422),
        ("?sendInitialEvents=true", 422),
        ("/a?gracePeriodSeconds=", 422),
        ("/a?propagationPolicy=", 422),
        ("/a?ignoreStoreReadErrorWithClusterBreakingPotential=true", 422),
        ("?uid=x", 409),
        ("/a?uid=x", 409),
        ("/a?resourceVersion=1", 409),
    ] {
        assert_eq!(delete(&rest, suffix).await, code, "{suffix}");
    }
    let create = rest.send("POST", &format!("{MAPS}?dryRun="), &config_map("d", "d").into_value()).await;
    assert_eq!(create.code, 422);
    assert_eq!(names(&rest), "abc");
    let undo = rest.get("/apis/history.xebec.io/v1/namespaces/default/undo?at=1&labelSelector=app=a").await;
    assert!(undo.failure().contains("takes selectors"));
}

#[tokio::test]
async fn malformed_or_unmet_options_in_a_body_delete_nothing() {
    let rest = with_three_maps().await;
    for (body, code) in [
        (json!({"dryRun": [""]}), 422),
        (json!({"propagationPolicy": ""}), 422),
        (json!({"ignoreStoreReadErrorWithClusterBreakingPotential": true}), 422),
        (json!({"preconditions": {"uid": "x"}}), 409),
        (json!({"preconditions": {"uid": ""}}), 409),
        (json!({"preconditions": {"resourceVersion": "1"}}), 409),
        (json!({"preconditions": {"resourceVersion": ""}}), 400),
    ] {
        for suffix in ["", "/a"] {
            assert_eq!(rest.send("DELETE", &format!("{MAPS}{suffix}"), &body).await.code, code, "{body}");
        }
    }
    assert_eq!(names(&rest), "abc");
}

#[tokio::test]
async fn a_delete_keeps_to_its_page_its_revision_and_its_uid() {
    let rest = with_three_maps().await;
    let page = rest.get(&format!("{MAPS}?limit=2")).await.json();
    let [token, revision] =
        ["continue", "resourceVersion"].map(|key| page["metadata"][key].as_str().expect(key));
    let newer = rest.api.create("configmaps", config_map("d", "d")).await;
    assert_eq!(delete(&rest, &format!("?continue={token}")).await, 200);
    assert_eq!(names(&rest), "abd");
    assert_eq!(delete(&rest, &format!("?resourceVersion={revision}")).await, 200);
    assert_eq!(names(&rest), "d");
    assert_eq!(delete(&rest, &format!("?uid={}", newer.uid())).await, 200);
    assert_eq!(names(&rest), "");
}
