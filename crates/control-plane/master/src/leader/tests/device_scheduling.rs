//! Pods that share a ResourceClaim, beside the controller that keeps the claim's reservations.

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::resource_claim::status;

use super::{TestCluster, deployment, leading};

#[tokio::test(start_paused = true)]
async fn pods_are_bound_where_their_claim_is_allocated_and_reserved() {
    let cluster = TestCluster::start().await;
    cluster.leadership.send_replace(leading(Some(1)));
    for node in ["n1", "n2"] {
        cluster.join_node(node, "4").await;
    }
    let mut trainers = deployment("train", 3);
    trainers["spec"]["template"]["spec"]["resourceClaims"] =
        json!([{"name": "gpu", "resourceClaimName": "gpu"}]);
    cluster.create_json(trainers).await;
    let slice = json!({"driver": "example.com", "nodeName": "n2", "devices": [{"name": "gpu-0"}],
        "pool": {"name": "n2", "generation": 1, "resourceSliceCount": 1}});
    let claim = json!({"devices": {"requests": [{"name": "gpu", "exactly": {"deviceClassName": "gpu"}}]}});
    for (kind, namespace, spec) in
        [("ResourceClaim", "default", claim), ("DeviceClass", "", json!({})), ("ResourceSlice", "", slice)]
    {
        cluster.settle().await;
        assert!(
            cluster.pods().iter().all(|pod| pod.starts_with(r#"train on "" 0/2 nodes"#)),
            "before the {kind}"
        );
        let metadata = json!({"namespace": namespace, "name": "gpu"});
        let object =
            json!({"apiVersion": "resource.k8s.io/v1", "kind": kind, "metadata": metadata, "spec": spec});
        cluster.create(Object::from_typed(&object)).await;
    }
    cluster.settle().await;
    cluster.settle().await;
    assert_eq!(cluster.pods(), [r#"train on "n2""#; 3]);
    let claim = cluster.list("resource.k8s.io/resourceclaims", "default").remove(0);
    let devices = status::allocation::devices::RESULTS.get(&claim).map(|it| &it.json()["device"]);
    assert_eq!(devices.collect::<Vec<_>>(), ["gpu-0"]);
    assert_eq!(status::RESERVED_FOR.get(&claim).len(), 3);
    cluster.shutdown().await;
}
