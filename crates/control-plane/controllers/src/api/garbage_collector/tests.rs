//! Tests for background, foreground and orphan deletion.

use expect_test::expect;
use xebec_json::{Value, json};

use super::*;
use crate::resources::{DEPLOYMENTS, PODS, REPLICA_SETS};
use crate::tests::TestCluster;

fn owned_by(owners: &[&Object]) -> Value {
    owners.iter().map(|owner| crate::owner::controller_reference(owner)).collect()
}

fn put(cluster: &mut TestCluster, api_version: &str, kind: &str, name: &str, owners: &[&Object]) -> Object {
    let metadata = json!({"namespace": "default", "name": name, "ownerReferences": owned_by(owners)});
    cluster.put(json!({"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": {}}))
}

/// A Deployment that owns a ReplicaSet, which owns a Pod.
fn cluster() -> TestCluster {
    let mut cluster = TestCluster::new();
    let deployment = put(&mut cluster, "apps/v1", "Deployment", "d", &[]);
    let set = put(&mut cluster, "apps/v1", "ReplicaSet", "s", &[&deployment]);
    put(&mut cluster, "v1", "Pod", "p", &[&set]);
    cluster
}

fn delete_with(cluster: &mut TestCluster, finalizer: &str) {
    cluster.delete_with_policy(DEPLOYMENTS, "default", "d", None, Some(finalizer));
}

#[test]
fn background_deletion_deletes_dependents() {
    let mut cluster = cluster();
    assert_eq!(cluster.run_controllers(&[&GarbageCollector]), "");
    cluster.delete(DEPLOYMENTS, "default", "d", None);
    expect![[r#"
        delete ReplicaSet s to 1
        delete Pod p
    "#]]
    .assert_eq(&cluster.run_controllers(&[&GarbageCollector]));
}

#[test]
fn foreground_deletion_deletes_the_owner_last() {
    let mut cluster = cluster();
    delete_with(&mut cluster, FOREGROUND);
    expect![[r#"
        delete ReplicaSet s to 1 after its dependents
        delete Pod p
        update ReplicaSet s to 1
        update Deployment d
    "#]]
    .assert_eq(&cluster.run_controllers(&[&GarbageCollector]));
    assert_eq!(cluster.objects.len(), 0);
}

#[test]
fn orphaned_dependents_are_kept() {
    let mut cluster = cluster();
    delete_with(&mut cluster, ORPHAN);
    expect![[r#"
        update ReplicaSet s to 1
        update Deployment d
    "#]]
    .assert_eq(&cluster.run_controllers(&[&GarbageCollector]));
    let set = cluster.get(REPLICA_SETS, "default", "s").expect("the object is kept");
    assert_eq!(owner_references(&set).len(), 0);
}

#[test]
fn dependent_is_kept_while_one_owner_exists_with_its_uid() {
    let mut cluster = TestCluster::new();
    let first = put(&mut cluster, "v1", "ConfigMap", "first", &[]);
    let second = put(&mut cluster, "v1", "ConfigMap", "second", &[]);
    put(&mut cluster, "v1", "Pod", "both", &[&first, &second]);
    put(&mut cluster, "v1", "Pod", "one", &[&first]);
    cluster.delete("configmaps", "default", "first", None);
    put(&mut cluster, "v1", "ConfigMap", "first", &[]);
    expect![[r#"
        update Pod both
        delete Pod one
    "#]]
    .assert_eq(&cluster.run_controllers(&[&GarbageCollector]));
    let both = cluster.get(PODS, "default", "both").expect("the object is kept");
    assert_eq!(owner_references(&both).len(), 1);
}

/// Earlier versions stored such references.
#[test]
fn reference_without_uid_keeps_the_dependent() {
    let mut cluster = TestCluster::new();
    let owner = put(&mut cluster, "v1", "ConfigMap", "owner", &[]);
    put(&mut cluster, "v1", "Pod", "two", &[&owner]);
    put(&mut cluster, "v1", "Pod", "uidless", &[]);
    put(&mut cluster, "v1", "Pod", "nameless", &[]);
    for (pod, field) in [("two", "uid"), ("uidless", "uid"), ("nameless", "name")] {
        let mut reference = crate::owner::controller_reference(&owner);
        reference.as_object_mut().expect("the value is a map").remove(field);
        cluster.edit_unchecked(PODS, "default", pod, |pod| {
            let owners =
                owner_references(pod).map(|it| it.json().clone()).chain([reference]).collect::<Vec<Value>>();
            pod.set(&["metadata", "ownerReferences"], owners);
        });
    }
    cluster.delete("configmaps", "default", "owner", None);
    cluster.take_log();
    for pod in ["two", "uidless", "nameless"] {
        let pod = cluster.get(PODS, "default", pod).expect("the object exists");
        cluster.reconcile(&GarbageCollector, &ObjectKey::from_object(PODS, &pod));
    }
    let log = cluster.take_log();
    assert!(!log.contains("delete") && log.matches("OwnerRefIncomplete").count() == 3, "{log}");
    for pod in ["two", "uidless", "nameless"] {
        let pod = cluster.get(PODS, "default", pod).expect("the object is kept");
        assert_eq!(owner_references(&pod).len(), 1, "{}", pod.name());
    }
}

/// The namespace of the owner is unknown, so its absence proves nothing.
#[test]
fn cluster_scoped_dependent_of_namespaced_owner_is_kept() {
    let mut cluster = TestCluster::new();
    let lives = put(&mut cluster, "v1", "ConfigMap", "lives", &[]);
    let gone = put(&mut cluster, "v1", "ConfigMap", "gone", &[]);
    let role = |owners: &[&Object]| {
        json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
            "metadata": {"name": "r", "ownerReferences": owned_by(owners)}})
    };
    let role = cluster.put(role(&[&lives, &gone]));
    cluster.delete("configmaps", "default", "gone", None);
    let key = ObjectKey::from_object("rbac.authorization.k8s.io/clusterroles", &role);
    cluster.take_log();
    let plan = cluster.reconcile(&GarbageCollector, &key);
    assert_eq!(cluster.take_log(), "  Warning ClusterRole/r: OwnerRefInvalidNamespace\n".repeat(2));
    for (index, action) in plan.actions.iter().enumerate() {
        let crate::plan::Action::Record(event) = action else { panic!("{action:?}") };
        let name = format!("e{index}");
        cluster.put(
            json!({"apiVersion": "v1", "kind": "Event", "metadata": {"namespace": "default", "name": name},
            "involvedObject": {"uid": event.involved.uid}, "reason": event.reason, "message": event.message}),
        );
    }
    assert_eq!(cluster.reconcile(&GarbageCollector, &key), Plan::empty(), "the warning is recorded once");
    assert_eq!(owner_references(&role).len(), 2);

    cluster.delete_with_policy("configmaps", "default", "lives", None, Some(FOREGROUND));
    assert_eq!(
        cluster.run_controllers(&[&GarbageCollector]),
        "update ConfigMap lives\n",
        "a namespaced owner does not wait for cluster-scoped dependents"
    );
}

#[test]
fn deleted_owner_affects_the_keys_of_its_dependents() {
    let mut cluster = cluster();
    let deployment = cluster.get(DEPLOYMENTS, "default", "d").expect("the object exists");
    cluster.delete(DEPLOYMENTS, "default", "d", None);
    let keys = GarbageCollector.keys(&cluster, DEPLOYMENTS, &deployment);
    assert_eq!(keys, [ObjectKey::new(REPLICA_SETS, "default", "s")]);
}

#[test]
fn owner_cycle_is_deleted() {
    let mut cluster = TestCluster::new();
    let names = ["a", "b", "c"];
    let objects = names.map(|name| put(&mut cluster, "v1", "ConfigMap", name, &[]));
    for (index, name) in names.iter().enumerate() {
        let owner = owned_by(&[&objects[(index + 2) % 3]]);
        cluster.edit_unchecked("configmaps", "default", name, |object| {
            object.set(&["metadata", "ownerReferences"], owner);
        });
    }
    let controllers: Vec<Box<dyn Controller>> = vec![Box::new(GarbageCollector)];
    cluster.run_by_events(&controllers);
    cluster.delete_with_policy("configmaps", "default", "a", None, Some(FOREGROUND));
    cluster.run_by_events(&controllers);
    assert_eq!(cluster.objects.len(), 0);
}
