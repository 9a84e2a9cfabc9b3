//! Tests for the deletion of namespaces.

use expect_test::expect;
use xebec_json::{Value, json};

use super::*;
use crate::resources::PODS;
use crate::tests::TestCluster;

fn cluster() -> TestCluster {
    let mut cluster = TestCluster::new();
    cluster.put_node("n1");
    cluster.put(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "x"},
        "spec": {"finalizers": ["kubernetes"]}}));
    for (kind, name) in [("Pod", "p"), ("ConfigMap", "c")] {
        cluster.put(json!({"apiVersion": "v1", "kind": kind, "metadata": {"namespace": "x", "name": name},
            "spec": {"nodeName": "n1"}}));
    }
    cluster
}

/// One line per condition: type, status, reason and message.
fn conditions(cluster: &TestCluster) -> String {
    let namespace = cluster.get(NAMESPACES, "", "x").expect("the object exists");
    let list = namespace.get(&["status", "conditions"]).and_then(Value::as_array).cloned();
    let text = |condition: &Value, key: &str| condition[key].as_str().unwrap_or_default().to_owned();
    let line = |condition: &Value| {
        let [kind, status, message] = ["type", "status", "message"].map(|key| text(condition, key));
        format!("{kind} {status} {}: {message}\n", text(condition, "reason"))
    };
    list.unwrap_or_default().iter().map(line).collect()
}

/// Pods may need other objects of the namespace until they have terminated.
#[test]
fn namespace_is_deleted_after_its_last_pod() {
    let mut cluster = cluster();
    assert_eq!(cluster.run_controllers(&[&Namespace]), "");
    cluster.delete(NAMESPACES, "", "x", None);
    expect![[r#"
        delete Pod p
        status Namespace x
    "#]]
    .assert_eq(&cluster.run_controllers(&[&Namespace]));
    cluster.delete(PODS, "x", "p", Some(0));
    expect![[r#"
        delete ConfigMap c
        finalize Namespace x
    "#]]
    .assert_eq(&cluster.run_controllers(&[&Namespace]));
    assert_eq!(cluster.get(NAMESPACES, "", "x"), None);
}

#[test]
fn conditions_list_the_remaining_content() {
    let mut cluster = cluster();
    cluster.edit_unchecked("configmaps", "x", "c", |map| {
        map.set(&["metadata", "finalizers"], json!(["example.com/keep"]))
    });
    cluster.delete(NAMESPACES, "", "x", None);
    cluster.run_controllers(&[&Namespace]);
    expect![[r#"
        NamespaceDeletionDiscoveryFailure False ResourcesDiscovered: All resources successfully discovered
        NamespaceDeletionGroupVersionParsingFailure False ParsedGroupVersions: All legacy kube types successfully parsed
        NamespaceDeletionContentFailure False ContentDeleted: All content successfully deleted, may be waiting on finalization
        NamespaceContentRemaining True SomeResourcesRemain: Some resources are remaining: pods. has 1 resource instances
        NamespaceFinalizersRemaining False ContentHasNoFinalizers: All content-preserving finalizers finished
    "#]]
    .assert_eq(&conditions(&cluster));
    cluster.delete(PODS, "x", "p", Some(0));
    cluster.run_controllers(&[&Namespace]);
    expect![[r#"
        NamespaceDeletionDiscoveryFailure False ResourcesDiscovered: All resources successfully discovered
        NamespaceDeletionGroupVersionParsingFailure False ParsedGroupVersions: All legacy kube types successfully parsed
        NamespaceDeletionContentFailure False ContentDeleted: All content successfully deleted, may be waiting on finalization
        NamespaceContentRemaining True SomeResourcesRemain: Some resources are remaining: configmaps. has 1 resource instances
        NamespaceFinalizersRemaining True SomeFinalizersRemain: Some content in the namespace has finalizers remaining: example.com/keep in 1 resource instances
    "#]]
    .assert_eq(&conditions(&cluster));
    cluster.edit("configmaps", "x", "c", |map| drop(map.remove(&["metadata", "finalizers"])));
    assert_eq!(cluster.run_controllers(&[&Namespace]), "finalize Namespace x\n");
}

#[test]
fn namespace_waits_for_aggregated_apis() {
    let mut cluster = cluster();
    let key = ObjectKey::new(NAMESPACES, "", "x");
    cluster.delete(PODS, "x", "p", Some(0));
    cluster.delete(NAMESPACES, "", "x", None);
    cluster.aggregated_content = None;
    assert_eq!(cluster.reconcile(&Namespace, &key).requeue_after, Some(FIRST_ANSWER_INTERVAL));
    cluster.aggregated_content = Some(RemainingContent {
        stale_versions: ["a.io/v1".to_owned()].into(),
        failures: ["b.io/v1: refused".to_owned()].into(),
        ..RemainingContent::default()
    });
    assert_eq!(cluster.run_controllers(&[&Namespace]), "delete ConfigMap c\nstatus Namespace x\n");
    assert_eq!(cluster.reconcile(&Namespace, &key).requeue_after, Some(AGGREGATED_INTERVAL));
    expect![[r#"
        NamespaceDeletionDiscoveryFailure True DiscoveryFailed: Discovery failed for some groups, 1 failing: unable to retrieve the complete list of server APIs: a.io/v1: stale GroupVersion discovery: a.io/v1
        NamespaceDeletionGroupVersionParsingFailure False ParsedGroupVersions: All legacy kube types successfully parsed
        NamespaceDeletionContentFailure True ContentDeletionFailed: Failed to delete all resource types, 1 remaining: b.io/v1: refused
        NamespaceContentRemaining False ContentRemoved: All content successfully removed
        NamespaceFinalizersRemaining False ContentHasNoFinalizers: All content-preserving finalizers finished
    "#]].assert_eq(&conditions(&cluster));
    cluster.aggregated_content = Some(RemainingContent::default());
    assert_eq!(cluster.run_controllers(&[&Namespace]), "finalize Namespace x\n");
}
