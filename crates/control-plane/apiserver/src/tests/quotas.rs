//! What a ResourceQuota counts, and what that costs.

use xebec_admission::quota::EXTENDED_CLAIM;
use xebec_apimachinery::object::Object;
use xebec_json::{Map, Value, json};
use xebec_tests::allocations::AllocationMeter;

use super::{TestServer, admin, api, config_map, object, pod, target};
use crate::Patch;

async fn limit(api: &TestServer, hard: Value) {
    api.create("resourcequotas", object(json!({"metadata": {"name": "q"}, "spec": {"hard": hard}}))).await;
}

async fn used(api: &TestServer) -> Value {
    let quota = api.0.get(&admin(), &target("resourcequotas", "q")).await.expect("a quota");
    quota.get(&["status", "used"]).cloned().unwrap_or_default()
}

#[tokio::test]
async fn a_write_does_not_decode_its_namespace() {
    const KEYS: usize = 4_000;
    let api = api().await;
    let keys: Map = (0..KEYS).map(|number| (format!("k{number}"), json!("v"))).collect();
    for (plural, mut large) in [("configmaps", config_map("large", "1")), ("pods", pod("large"))] {
        large.set(&["metadata", "annotations"], keys.clone());
        api.create(plural, large).await;
    }
    limit(&api, json!({"configmaps": "9", "pods": "9"})).await;
    api.create("pods", pod("first")).await;
    for (plural, small) in [("configmaps", config_map("small", "1")), ("pods", pod("small"))] {
        let meter = AllocationMeter::start();
        api.create(plural, small).await;
        assert!(meter.allocations() < KEYS, "{plural}: {} allocations", meter.allocations());
    }
    assert_eq!(used(&api).await, json!({"configmaps": "2", "pods": "3"}));
}

#[tokio::test]
async fn changed_objects_and_quotas_are_measured_again() {
    let api = api().await;
    limit(&api, json!({"pods": "2"})).await;
    api.create("pods", pod("a")).await;
    api.create("pods", pod("b")).await;
    api.0.create(&admin(), &target("pods", ""), pod("c")).await.expect_err("the quota is full");
    api.patch(&target("pods", "a").subresource("status"), json!({"status": {"phase": "Succeeded"}})).await;
    api.create("pods", pod("c")).await;
    api.patch(&target("resourcequotas", "q"), json!({"spec": {"hard": {"pods": null, "count/pods": "9"}}}))
        .await;
    api.create("pods", pod("d")).await;
    assert_eq!(used(&api).await, json!({"count/pods": "4"}));
}

fn gpu_claim(name: &str, owner: Option<&Object>) -> Object {
    let request = json!({"name": "a", "exactly": {"deviceClassName": "gpu"}});
    let mut claim = object(json!({"metadata": {"name": name}, "spec": {"devices": {"requests": [request]}}}));
    if let Some(pod) = owner {
        let reference = json!({"apiVersion": "v1", "kind": "Pod", "name": pod.name(), "uid": pod.uid(), "controller": true});
        claim.set(&["metadata", "ownerReferences"], json!([reference]));
        claim.set(&["metadata", "annotations", EXTENDED_CLAIM], "true");
    }
    claim
}

#[tokio::test]
async fn claims_count_as_extended_resources_unless_their_pod_has_requested_them() {
    const GPUS: &str = "requests.example.com/gpu";
    const OF_CLASS: &str = "requests.deviceclass.resource.kubernetes.io/gpu";
    let api = api().await;
    let class = json!({"metadata": {"name": "gpu"}, "spec": {"extendedResourceName": "example.com/gpu"}});
    api.create("deviceclasses", object(class)).await;
    limit(&api, json!({GPUS: "2", OF_CLASS: "9"})).await;
    let gpu_pod = |name: &str| {
        let container = json!({"name": "a", "image": "b", "resources": {"limits": {"example.com/gpu": "1"}}});
        object(json!({"metadata": {"name": name}, "spec": {"containers": [container]}}))
    };
    api.create("resourceclaims", gpu_claim("plain", None)).await;
    let owner = api.create("pods", gpu_pod("a")).await;
    api.create("resourceclaims", gpu_claim("own", Some(&owner))).await;
    assert_eq!(used(&api).await, json!({GPUS: "2", OF_CLASS: "2"}));

    let create = async |plural, object| api.0.create(&admin(), &target(plural, ""), object).await;
    let disown = Patch::Merge(json!({"metadata": {"annotations": null}}));
    for outcome in [
        create("pods", gpu_pod("b")).await,
        create("resourceclaims", gpu_claim("more", None)).await,
        create("resourceclaims", gpu_claim("second", Some(&owner))).await,
        api.0.patch(&admin(), &target("resourceclaims", "own"), &disown).await,
    ] {
        let message = outcome.expect_err("the quota is full").message;
        assert!(message.ends_with(&format!("{GPUS}=1, used: {GPUS}=2, limited: {GPUS}=2")), "{message}");
    }
}
