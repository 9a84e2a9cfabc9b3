//! Tests for the deletion of pods on lost nodes and of old terminated pods.

use expect_test::expect;
use xebec_json::json;

use super::*;
use crate::tests::TestCluster;

fn cluster() -> TestCluster {
    let mut cluster = TestCluster::new();
    cluster.put_node("n1");
    for (name, node) in [("lost", "nowhere"), ("here", "n1"), ("waiting", "")] {
        let metadata = json!({"namespace": "default", "name": name});
        let spec = json!({"nodeName": node, "containers": []});
        cluster.put(json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}));
    }
    cluster
}

#[test]
fn pods_of_deleted_node_are_deleted_immediately() {
    expect![[r#"
        delete Pod lost within 0
          Normal Pod/lost: DeletingPod
    "#]]
    .assert_eq(&cluster().run_controllers(&[&PodGc]));
}

#[test]
fn terminating_pods_of_out_of_service_node_are_deleted() {
    let mut cluster = cluster();
    cluster.run_controllers(&[&PodGc]);
    cluster.delete(PODS, "default", "here", None);
    cluster.edit(NODES, "", "n1", |node| {
        node.set(&["spec", "taints"], json!([{"key": node_health::OUT_OF_SERVICE, "effect": "NoExecute"}]));
    });
    assert_eq!(cluster.run_controllers(&[&PodGc]), "");
    cluster.edit_unchecked(NODES, "", "n1", |node| node.set(&["status", "conditions"], json!([])));
    expect![[r#"
        delete Pod here within 0
          Normal Pod/here: DeletingPod
    "#]]
    .assert_eq(&cluster.run_controllers(&[&PodGc]));
}

#[test]
fn oldest_terminated_pods_are_deleted_beyond_the_limit() {
    let mut cluster = TestCluster::new();
    cluster.put_node("n1");
    let put = |cluster: &mut TestCluster, name: String| {
        cluster.put(
            json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "default", "name": name},
            "spec": {"nodeName": "n1"}}),
        );
        cluster.edit_unchecked(PODS, "default", &name, |pod| pod.set(&["status", "phase"], "Succeeded"));
    };
    (0..CLEAN_UP_SLACK + 1).for_each(|number| put(&mut cluster, format!("old-{number}")));
    cluster.advance(1);
    (0..MAX_TERMINATED_PODS - 1).for_each(|number| put(&mut cluster, format!("new-{number}")));
    assert_eq!(PodGc.initial_keys(&cluster), [], "the excess is within the slack");
    put(&mut cluster, "last".to_owned());
    let last = cluster.get(PODS, "default", "last").expect("the object exists");
    let keys = PodGc.keys(&cluster, PODS, &last);
    assert_eq!((keys.len(), PodGc.initial_keys(&cluster)), (1, keys.clone()));
    let plan = cluster.reconcile(&PodGc, &keys[0]);
    assert_eq!(plan.actions.len(), CLEAN_UP_SLACK + 1);
    assert!(cluster.list(PODS, None).iter().all(|pod| !pod.name().starts_with("old-")));
}
