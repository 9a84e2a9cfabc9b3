//! The life of claims in a simulated cluster. The tests allocate as the scheduler does.

use expect_test::expect;
use xebec_json::{Value, json};
use xebec_model::resource_claim;

use super::*;
use crate::tests::TestCluster;

fn put_pod(cluster: &mut TestCluster, name: &str, entry: Value) -> Object {
    cluster.put(json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "default", "name": name},
        "spec": {"nodeName": "n1", "containers": [], "resourceClaims": [entry]}}))
}

fn allocate(cluster: &mut TestCluster, claim: &str) {
    cluster.edit_unchecked(RESOURCE_CLAIMS, "default", claim, |claim| {
        claim.set(&["metadata", "finalizers"], json!([DEVICE_CLAIM_FINALIZER]));
        claim.set(&["status", "allocation", "devices", "results"], json!([{"device": "a"}]));
    });
}

#[test]
fn a_generated_claim_lives_as_long_as_its_pod_runs() {
    let mut cluster = TestCluster::new();
    put_pod(&mut cluster, "train", json!({"name": "gpu", "resourceClaimTemplateName": "gpu"}));
    let waiting = cluster.reconcile(&ResourceClaim, &ObjectKey::new(PODS, "default", "train"));
    assert!(waiting.requeue_after.is_some() && cluster.take_log().contains("FailedResourceClaimCreation"));
    cluster.put(json!({"apiVersion": "resource.k8s.io/v1", "kind": "ResourceClaimTemplate",
        "metadata": {"namespace": "default", "name": "gpu"},
        "spec": {"metadata": {"labels": {"a": "b"}}, "spec": {"devices": {"requests": [{"name": "r"}]}}}}));
    let mut log = cluster.run_controllers(&[&ResourceClaim]);
    let claim = cluster.list(RESOURCE_CLAIMS, None).remove(0);
    assert_eq!((claim.labels().next(), claim.get(&["spec", "devices"]).is_some()), (Some(("a", "b")), true));
    allocate(&mut cluster, claim.name());
    log += &cluster.run_controllers(&[&ResourceClaim]);
    cluster.edit_unchecked(PODS, "default", "train", |pod| pod.set(&["status", "phase"], "Succeeded"));
    log += &cluster.run_controllers(&[&ResourceClaim]);
    expect![[r#"
        create ResourceClaim train-gpu-tdrwz
        status Pod train
        status ResourceClaim train-gpu-tdrwz
        status ResourceClaim train-gpu-tdrwz
        delete ResourceClaim train-gpu-tdrwz
        update ResourceClaim train-gpu-tdrwz
    "#]]
    .assert_eq(&log);
    assert_eq!(cluster.list(RESOURCE_CLAIMS, None), []);
}

#[test]
fn a_shared_claim_keeps_its_devices_until_the_last_pod_is_gone() {
    let mut cluster = TestCluster::new();
    cluster.put(json!({"apiVersion": "resource.k8s.io/v1", "kind": "ResourceClaim",
        "metadata": {"namespace": "default", "name": "gpu"}, "spec": {}}));
    allocate(&mut cluster, "gpu");
    for name in ["a", "b"] {
        put_pod(&mut cluster, name, json!({"name": "gpu", "resourceClaimName": "gpu"}));
    }
    let state = |cluster: &mut TestCluster| {
        cluster.run_controllers(&[&ResourceClaim]);
        let claim = cluster.get(RESOURCE_CLAIMS, "default", "gpu").expect("the claim stays");
        (
            resource_claim::status::RESERVED_FOR.get(&claim).len(),
            resource_claim::status::ALLOCATION.find(&claim).is_some(),
        )
    };
    assert_eq!(state(&mut cluster), (2, true));
    cluster.delete(PODS, "default", "a", Some(0));
    cluster.delete(PODS, "default", "b", None);
    assert_eq!(state(&mut cluster), (1, true), "a terminating pod may still use its device");
    cluster.delete(PODS, "default", "b", Some(0));
    assert_eq!(state(&mut cluster), (0, false));
}
