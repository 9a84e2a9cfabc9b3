//! Which pods a device taint evicts, and when.

use xebec_json::{Value, json};
use xebec_model::pod;

use super::*;
use crate::tests::TestCluster;

const NO_EXECUTE: &str = "NoExecute";

/// A pod, a claim and a device of one name.
fn put_user(cluster: &mut TestCluster, name: &str, tolerations: Value) {
    let metadata = json!({"namespace": "default", "name": name});
    let pod = cluster.put(json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata,
        "spec": {"nodeName": "n1", "containers": []}}));
    cluster.put(
        json!({"apiVersion": "resource.k8s.io/v1", "kind": "ResourceClaim", "metadata": metadata, "spec": {}}),
    );
    let result = json!({"driver": "gpu", "pool": "n1", "device": name, "tolerations": tolerations});
    let status = json!({"allocation": {"devices": {"results": [result]}},
        "reservedFor": [{"resource": "pods", "name": name, "uid": pod.uid()}]});
    cluster.edit_unchecked(RESOURCE_CLAIMS, "default", name, |claim| claim.set(&["status"], status));
}

fn put_rule(cluster: &mut TestCluster, name: &str, selector: Value, effect: &str) {
    cluster.put(
        json!({"apiVersion": "resource.k8s.io/v1", "kind": "DeviceTaintRule", "metadata": {"name": name},
        "spec": {"deviceSelector": selector, "taint": {"key": "hot", "effect": effect}}}),
    );
}

fn survivors_after(cluster: &mut TestCluster, seconds: u64) -> Vec<String> {
    cluster.advance(seconds);
    cluster.run_controllers(&[&DeviceTaintEviction]);
    let active = cluster.list(PODS, None).into_iter().filter(pod::is_active);
    active.map(|pod| pod.name().to_owned()).collect()
}

#[test]
fn a_rule_evicts_the_users_of_the_devices_that_it_selects() {
    let mut cluster = TestCluster::new();
    put_user(&mut cluster, "a", json!([]));
    put_user(&mut cluster, "b", json!([{"key": "cold", "operator": "Exists"}]));
    let briefly = json!({"operator": "Exists", "tolerationSeconds": 0});
    put_user(&mut cluster, "c", json!([briefly, {"key": "hot", "operator": "Exists"}]));
    put_rule(&mut cluster, "mild", json!({}), "NoSchedule");
    put_rule(&mut cluster, "no-selector", Value::Null, NO_EXECUTE);
    put_rule(&mut cluster, "other-pool", json!({"pool": "n2"}), NO_EXECUTE);
    assert_eq!(survivors_after(&mut cluster, 0), ["a", "b", "c"]);
    put_rule(&mut cluster, "one", json!({"driver": "gpu", "device": "a"}), NO_EXECUTE);
    assert_eq!(survivors_after(&mut cluster, 0), ["b", "c"]);
    put_rule(&mut cluster, "all", json!({}), NO_EXECUTE);
    assert_eq!(survivors_after(&mut cluster, 0), ["c"]);
}

#[test]
fn a_toleration_lasts_for_its_seconds_from_the_taint() {
    let mut cluster = TestCluster::new();
    for name in ["a", "b", "c"] {
        put_user(&mut cluster, name, json!([{"key": "hot", "operator": "Exists", "tolerationSeconds": 60}]));
    }
    assert_eq!(survivors_after(&mut cluster, 600), ["a", "b", "c"]);
    let devices = json!([{"name": "a", "taints": [{"key": "hot", "effect": NO_EXECUTE}]}, {"name": "c"}]);
    cluster
        .put(json!({"apiVersion": "resource.k8s.io/v1", "kind": "ResourceSlice", "metadata": {"name": "n1"},
        "spec": {"driver": "gpu", "pool": {"name": "n1"}, "nodeName": "n1", "devices": devices}}));
    put_rule(&mut cluster, "b", json!({"device": "b"}), NO_EXECUTE);
    assert_eq!(survivors_after(&mut cluster, 0), ["a", "b", "c"]);
    assert_eq!(survivors_after(&mut cluster, 58), ["a", "b", "c"]);
    assert_eq!(survivors_after(&mut cluster, 2), ["c"]);
}

#[test]
fn only_the_newest_generation_of_a_pool_evicts() {
    let mut cluster = TestCluster::new();
    for (generation, name) in [(1, "a"), (2, "b")] {
        put_user(&mut cluster, name, json!([]));
        let devices = json!([{"name": name, "taints": [{"key": "hot", "effect": NO_EXECUTE}]}]);
        let pool = json!({"name": "n1", "generation": generation});
        cluster.put(
            json!({"apiVersion": "resource.k8s.io/v1", "kind": "ResourceSlice", "metadata": {"name": name},
            "spec": {"driver": "gpu", "pool": pool, "nodeName": "n1", "devices": devices}}),
        );
    }
    assert_eq!(survivors_after(&mut cluster, 0), ["a"]);
}
