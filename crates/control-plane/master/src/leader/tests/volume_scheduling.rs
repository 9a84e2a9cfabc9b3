//! A pod that waits for its volume, over a change of leader.

use xebec_apimachinery::object::Object;
use xebec_apiserver::{RequestContext, Target};
use xebec_json::json;

use super::{TestCluster, deployment, leading};

/// Does the work of a provisioner.
async fn provision(cluster: &TestCluster, claim: &Object) {
    let reference = json!({"namespace": "default", "name": "data", "uid": claim.uid()});
    let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "v"}, "spec": {
        "storageClassName": "late", "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"},
        "hostPath": {"path": "/data"}, "claimRef": reference}});
    cluster.create_json(volume).await;
    cluster.settle().await;
    let mut claim = cluster.list("persistentvolumeclaims", "default").remove(0);
    let context = RequestContext::system("test", 1);
    let target = Target::from_object(&claim).expect("a kind");
    claim.set(&["spec", "volumeName"], "v");
    let mut claim = cluster.api.update(&context, &target, claim).await.expect("updated");
    claim.set(&["status", "phase"], "Bound");
    cluster.api.update(&context, &target.subresource("status"), claim).await.expect("updated");
}

#[tokio::test(start_paused = true)]
async fn a_pod_keeps_its_room_until_its_claim_is_bound() {
    let cluster = TestCluster::start().await;
    cluster.leadership.send_replace(leading(Some(1)));
    cluster.join_node("n1", "10").await;
    let class = json!({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "late"},
        "provisioner": "example.com/disks", "volumeBindingMode": "WaitForFirstConsumer"});
    cluster.create_json(class).await;
    let [mut db, app] = ["db", "app"].map(|name| {
        let mut large = deployment(name, 1);
        large["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["cpu"] = "6".into();
        large
    });
    db["spec"]["template"]["spec"]["volumes"] =
        json!([{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]);
    cluster.create_json(db).await;
    cluster.settle().await;
    assert_eq!(
        cluster.pods(),
        [r#"db on "" 0/1 nodes are available: persistentvolumeclaim "data" not found."#]
    );

    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "metadata": {"namespace": "default", "name": "data"},
        "spec": {"storageClassName": "late", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}});
    cluster.create_json(claim).await;
    cluster.settle().await;
    cluster.create_json(app).await;
    cluster.settle().await;
    for term in [None, Some(1)] {
        cluster.leadership.send_replace(leading(term));
        cluster.settle().await;
    }
    let claim = cluster.list("persistentvolumeclaims", "default").remove(0);
    assert_eq!(claim.annotation("volume.kubernetes.io/selected-node"), Some("n1"));
    let crowded_out = r#"app on "" 0/1 nodes are available: 1 Insufficient cpu."#;
    assert_eq!(cluster.pods(), [crowded_out, r#"db on """#]);

    provision(&cluster, &claim).await;
    cluster.settle().await;
    assert_eq!(cluster.pods(), [crowded_out, r#"db on "n1""#]);
    cluster.shutdown().await;
}
