//! Every way to write an object enforces the metadata rules, on create and on update.

use tonic::Request;
use xebec_json::{Value, json};
use xebec_rpc::object::encode;
use xebec_rpc::v1;
use xebec_rpc::v1::resources_server::Resources;
use xebec_state::{Key, Transaction};
use xebec_transport::error::from_status;

use super::{RestFixture, TestRequest};
use crate::grpc::ResourcesService;
use crate::store::codec;
use crate::tests::{certificate, object};

const SETS: &str = "/apis/apps/v1/namespaces/default/replicasets";

fn set() -> Value {
    let labels = json!({"app": "web"});
    json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": {"name": "web", "namespace": "default"},
        "spec": {"selector": {"matchLabels": labels}, "template": {
            "metadata": {"labels": labels}, "spec": {"containers": [{"name": "a", "image": "b"}]}}}})
}

/// An owner reference without a uid, which is ambiguous.
fn owner() -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "gone"})
}

const REFUSED: &str = "ReplicaSet.apps \"web\" is invalid: metadata.ownerReferences[0].uid: Invalid value: \"\": uid must not be empty";

#[tokio::test]
async fn updates_reject_owners_without_a_uid() {
    let rest = RestFixture::new().await;
    let created = rest.send("POST", SETS, &set()).await.json();
    let path = format!("{SETS}/web");
    let owners = json!({"metadata": {"ownerReferences": [owner()]}});
    let add = json!([{"op": "add", "path": "/metadata/ownerReferences", "value": [owner()]}]);
    for (kind, patch) in [("merge-patch", &owners), ("strategic-merge-patch", &owners), ("json-patch", &add)]
    {
        let request =
            TestRequest::new("PATCH", &path).body(&format!("application/{kind}+json"), patch.to_string());
        let response = rest.call(request).await.failure();
        // The uid is the merge key of this list, so a strategic merge patch fails earlier.
        let is_refused =
            response == format!("422 Invalid: {REFUSED}") || response.contains("uid: Required value");
        assert!(is_refused, "{kind}: {response}");
    }
    let mut whole = created.clone();
    whole["metadata"]["ownerReferences"] = json!([owner()]);
    assert_eq!(rest.send("PUT", &path, &whole).await.failure(), format!("422 Invalid: {REFUSED}"));

    let service = ResourcesService::new(rest.api.0.clone());
    let target = v1::Target {
        group: "apps".into(),
        version: "v1".into(),
        resource: "replicasets".into(),
        namespace: "default".into(),
        name: "web".into(),
        ..v1::Target::default()
    };
    let update = v1::UpdateRequest {
        target: Some(target.clone()),
        object: Some(encode(&object(whole.clone()), v1::Encoding::Json)),
        ..v1::UpdateRequest::default()
    };
    let patch = v1::PatchRequest {
        target: Some(target),
        r#type: v1::patch_request::Type::Merge.into(),
        patch: Some(v1::Object { body: Some(v1::object::Body::Json(owners.to_string().into())) }),
        ..v1::PatchRequest::default()
    };
    let long = v1::UpdateRequest { field_manager: "x".repeat(129), ..update.clone() };
    let long = from_status(&service.update(admin_request(long)).await.expect_err("refused"));
    assert!(long.message.ends_with("fieldManager: Too long: may not be more than 128 bytes"), "{long}");
    let updated = service.update(admin_request(update)).await.expect_err("refused");
    let patched = service.patch(admin_request(patch)).await.expect_err("refused");
    assert_eq!([updated, patched].map(|status| from_status(&status).message), [REFUSED, REFUSED]);

    // As in Kubernetes, a status update can also change metadata.
    whole["status"] = json!({"replicas": 3});
    let status = format!("{path}/status");
    assert_eq!(rest.send("PUT", &status, &whole).await.failure(), format!("422 Invalid: {REFUSED}"));
    // An update through `scale` ignores the metadata.
    let scale = json!({"metadata": {"ownerReferences": [owner()]}, "spec": {"replicas": 2}});
    let request = TestRequest::new("PATCH", &format!("{path}/scale"))
        .body("application/merge-patch+json", scale.to_string());
    assert_eq!(rest.call(request).await.json()["spec"]["replicas"], 2);
    assert_eq!(rest.get(&path).await.json()["metadata"].get("ownerReferences"), None);
}

/// Earlier versions accepted such objects. Their other fields must stay mutable, and they can be
/// corrected.
#[tokio::test]
async fn invalid_stored_objects_can_be_updated() {
    let rest = RestFixture::new().await;
    let mut old = set();
    old["metadata"]["uid"] = "1".into();
    old["metadata"]["labels"] = json!({"a b": "c"});
    old["metadata"]["ownerReferences"] = json!([owner()]);
    let operation = codec::put(Key::new("apps/replicasets", "default", "web"), &object(old));
    let transaction = Transaction { operations: vec![operation], ..Transaction::default() };
    rest.api.0.store().propose(transaction).await.expect("stored");
    let patch = async |patch: Value| {
        let request = TestRequest::new("PATCH", &format!("{SETS}/web"));
        rest.call(request.body("application/merge-patch+json", patch.to_string())).await
    };
    for change in [
        json!({"spec": {"replicas": 2}}),
        json!({"metadata": {"labels": {"fine": "too"}, "finalizers": ["example.com/a"]}}),
    ] {
        assert_eq!(patch(change.clone()).await.code, 200, "{change}");
    }
    let worse = patch(json!({"metadata": {"labels": {"a b": "d e"}}})).await;
    assert!(worse.failure().starts_with("422 Invalid: ReplicaSet.apps \"web\" is invalid: metadata.labels"));
    let repaired =
        patch(json!({"metadata": {"labels": {"a b": null}, "ownerReferences": null}})).await.json();
    assert_eq!(
        (&repaired["metadata"]["labels"], repaired["metadata"].get("ownerReferences")),
        (&json!({"fine": "too"}), None)
    );
}

fn admin_request<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.extensions_mut().insert(certificate("admin", "system:masters"));
    request
}
