//! What is accepted can be read again, and a stored object that cannot be read costs only itself.

use xebec_json::json;
use xebec_schema::protobuf;
use xebec_state::{Key, Operation, Transaction};

use super::{RestFixture, TABLE, TestRequest};
use crate::store::decode_entry;
use crate::tests::{pod, target};

const PODS: &str = "/api/v1/namespaces/default/pods";

async fn assert_listed(rest: &RestFixture, expected: &str) {
    for accept in ["application/json", "application/yaml", TABLE, protobuf::MEDIA_TYPE] {
        let path = format!("{PODS}?pretty=true&fieldSelector=status.podIP=");
        let list = rest.call(TestRequest::new("GET", &path).header("accept", accept)).await;
        assert!(list.code == 200 && list.text().contains(expected), "{accept}: {}", list.text());
    }
}

/// Changes the stored JSON behind the API's back.
async fn append_field(rest: &RestFixture, key: &Key, value: &str) {
    let mut json = rest.api.0.state().get(key).expect("created").value.to_vec();
    json.pop();
    json.extend(format!(r#","z":{value}}}"#).bytes());
    let operations = vec![Operation::Put(key.clone(), json.into())];
    rest.api.0.store().propose(Transaction { operations, ..Transaction::default() }).await.expect("stored");
}

#[tokio::test]
async fn a_pod_may_have_the_private_key_of_serde_json() {
    let rest = RestFixture::new().await;
    for text in ["x", r#"{"smuggled":"past admission"}"#] {
        let attributes = json!({"$serde_json::private::RawValue": text});
        let volumes = json!([{"name": "v", "csi": {"driver": "d", "volumeAttributes": attributes}}]);
        let mut sent = pod("strange").into_value();
        sent["spec"]["volumes"] = volumes.clone();
        assert_eq!(rest.send("POST", PODS, &sent).await.code, 201);
        assert_listed(&rest, "strange").await;
        let deleted = rest.call(TestRequest::new("DELETE", &format!("{PODS}/strange"))).await;
        let deleted = xebec_json::parse(&deleted.body).expect("JSON");
        assert_eq!(deleted["spec"]["volumes"][0], volumes[0]);
    }
}

#[tokio::test]
async fn an_unreadable_object_is_listed_reported_and_deleted_but_not_changed() {
    let rest = RestFixture::new().await;
    let path = format!("{PODS}/broken");
    let key = Key::new("pods", "default", "broken");
    let deep = format!("{}{}", "[".repeat(200), "]".repeat(200));
    for (unreadable, deleted) in [(deep.as_str(), path.as_str()), ("1e999", PODS), (r#""\ud800""#, PODS)] {
        rest.api.create("pods", pod("broken")).await;
        let stored = || rest.api.0.state().get(&key).cloned();
        append_field(&rest, &key, unreadable).await;

        assert_listed(&rest, "broken").await;
        assert_eq!(decode_entry(&stored().expect("stored")).expect("controllers see it").name(), "broken");
        let report = "the stored Pod default/broken cannot be read whole";
        assert!(rest.get(&format!("{path}?pretty=true")).await.header("warning").contains(report));
        let patch = TestRequest::new("PATCH", &path).body("application/merge-patch+json", "{}");
        assert!(rest.call(patch).await.failure().contains(report));
        assert_eq!(rest.call(TestRequest::new("DELETE", deleted)).await.code, 200);
        assert_eq!(stored(), None);
    }
}

#[tokio::test]
async fn an_eviction_does_not_rewrite_an_unreadable_budget() {
    let rest = RestFixture::new().await;
    rest.api.create("pods", pod("web")).await;
    let running =
        json!({"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}});
    rest.api.patch(&target("pods", "web").subresource("status"), running).await;
    let budget = json!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "all"},
        "spec": {"minAvailable": 0, "selector": {}}});
    let budgets = "/apis/policy/v1/namespaces/default/poddisruptionbudgets";
    assert_eq!(rest.send("POST", budgets, &budget).await.code, 201);
    append_field(&rest, &Key::new("policy/poddisruptionbudgets", "default", "all"), "1e999").await;

    let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "web"}});
    let refusal = rest.send("POST", &format!("{PODS}/web/eviction"), &eviction).await.failure();
    assert!(refusal.contains("the stored PodDisruptionBudget default/all cannot be read whole"), "{refusal}");
}
