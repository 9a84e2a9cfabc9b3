//! The audiences for which a node gets the tokens of its pods.

use xebec_apimachinery::error::Reason;
use xebec_json::{Value, json};
use xebec_state::{Key, Operation, Transaction};

use super::rbac::{binding, put, role};
use super::tokens::with_keys;
use super::{TestServer, object, pod, target, user};

const ISSUER: &str = "https://kubernetes.default.svc.cluster.local";

async fn run_pod(api: &TestServer, name: &str, mut spec: Value) {
    spec["containers"] = pod(name).into_value()["spec"]["containers"].take();
    spec["serviceAccountName"] = "bot".into();
    spec["nodeName"] = "n1".into();
    api.create("pods", object(json!({"metadata": {"name": name}, "spec": spec}))).await;
}

async fn is_issued(api: &TestServer, pod: &str, audiences: &[&str]) -> bool {
    let spec = json!({"audiences": audiences, "boundObjectRef": {"kind": "Pod", "name": pod}});
    let node = user("system:node:n1", &["system:nodes"]);
    let token = target("serviceaccounts", "bot").subresource("token");
    let issued = api.0.create(&node, &token, object(json!({"spec": spec}))).await;
    issued.inspect_err(|error| assert_eq!(error.reason, Reason::Forbidden, "{error}")).is_ok()
}

#[tokio::test]
async fn a_node_gets_the_audiences_of_a_pods_volumes_and_drivers() {
    let api = TestServer(with_keys().await.server);
    for name in ["inline", "claimed", "generic", "unused"] {
        let spec = json!({"tokenRequests": [{"audience": name}]});
        api.create("csidrivers", object(json!({"metadata": {"name": name}, "spec": spec}))).await;
    }
    let claim = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    for (name, driver) in [("data", "claimed"), ("web-scratch", "generic")] {
        let volume = json!({"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"},
            "csi": {"driver": driver, "volumeHandle": name}, "claimRef": {"namespace": "default", "name": name}});
        api.create("persistentvolumes", object(json!({"metadata": {"name": name}, "spec": volume}))).await;
        let mut claim = object(json!({"metadata": {"name": name}, "spec": claim}));
        claim.set(&["spec", "volumeName"], name);
        api.create("persistentvolumeclaims", claim).await;
    }
    let volumes = json!([
        {"name": "token", "projected": {"sources": [{"serviceAccountToken": {"path": "t", "audience": "vault"}}]}},
        {"name": "inline", "csi": {"driver": "inline"}},
        {"name": "data", "persistentVolumeClaim": {"claimName": "data"}},
        {"name": "scratch", "ephemeral": {"volumeClaimTemplate": {"spec": claim}}},
    ]);
    run_pod(&api, "web", json!({"volumes": volumes})).await;
    run_pod(&api, "quiet", json!({"automountServiceAccountToken": false})).await;
    assert!(is_issued(&api, "web", &[]).await && !is_issued(&api, "quiet", &[]).await);
    for audience in [ISSUER, "vault", "inline", "claimed", "generic"] {
        assert!(is_issued(&api, "web", &[audience]).await, "{audience}");
        assert!(!is_issued(&api, "quiet", &[audience]).await, "{audience}");
    }
    for audiences in [&["unused"][..], &["aws"], &["vault", "aws"], &["vault", "inline"]] {
        assert!(!is_issued(&api, "web", audiences).await, "{audiences:?}");
    }

    let rule = json!({"verbs": ["request-serviceaccounts-token-audience"], "apiGroups": [""],
        "resources": ["aws"], "resourceNames": ["bot"]});
    put(&api, role("ClusterRole", "aws", json!([rule]))).await;
    let nodes = json!({"kind": "Group", "name": "system:nodes"});
    put(&api, binding("ClusterRoleBinding", "aws", ("ClusterRole", "aws"), nodes)).await;
    assert!(is_issued(&api, "web", &["aws"]).await && !is_issued(&api, "web", &["unused"]).await);
}

/// Masters of 0.1.0 stored no token volume, and agents mount a token all the same.
#[tokio::test]
async fn a_pod_of_the_first_release_keeps_its_token_unless_its_account_opts_out() {
    let fixture = with_keys().await;
    let mut old = pod("old");
    for (part, field, value) in [
        ("metadata", "namespace", "default"),
        ("metadata", "uid", "1"),
        ("spec", "serviceAccountName", "bot"),
        ("spec", "nodeName", "n1"),
    ] {
        old.set(&[part, field], value);
    }
    let operations = vec![Operation::Put(Key::new("pods", "default", "old"), old.to_json().into())];
    fixture.store.propose_elsewhere(&Transaction { operations, ..Transaction::default() });
    let api = TestServer(fixture.server);
    assert!(is_issued(&api, "old", &[]).await && !is_issued(&api, "old", &["vault"]).await);
    api.patch(&target("serviceaccounts", "bot"), json!({"automountServiceAccountToken": false})).await;
    assert!(!is_issued(&api, "old", &[]).await);
}
