//! The life of CustomResourceDefinitions, and custom objects in the controllers that handle every kind.

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_kinds::custom::{CLEANUP_FINALIZER, DEFINITIONS};

use super::TestCluster;
use crate::api::definition_cleanup::DefinitionCleanup;
use crate::api::definition_names::DefinitionNames;
use crate::api::garbage_collector::GarbageCollector;
use crate::api::namespace::Namespace;
use crate::api::resource_quota::ResourceQuota;
use crate::{ClusterView, conditions};

const BOATS: &str = "a.io/boats";

fn definition(group: &str, plural: &str, kind: &str) -> Value {
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.{group}"), "finalizers": [CLEANUP_FINALIZER],
            "annotations": {"api-approved.kubernetes.io": "unapproved"}},
        "spec": {"group": group, "scope": "Namespaced", "names": {"plural": plural, "kind": kind},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object"}}}]}})
}

fn settle(cluster: &mut TestCluster) {
    cluster.run_by_events(&[
        Box::new(GarbageCollector),
        Box::new(Namespace),
        Box::new(ResourceQuota),
        Box::new(DefinitionNames),
        Box::new(DefinitionCleanup),
    ]);
}

fn reasons(cluster: &TestCluster, name: &str) -> String {
    let object = cluster.get(DEFINITIONS, "", name).expect(name);
    let reasons =
        ["NamesAccepted", "Established", "Terminating"].map(|kind| conditions::reason(&object, kind));
    reasons.join(" ").trim().to_owned()
}

fn cluster_with_boat() -> (TestCluster, Object) {
    let mut cluster = TestCluster::new();
    cluster.put(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "sea"}}));
    cluster.put(definition("a.io", "boats", "Boat"));
    settle(&mut cluster);
    let boat = cluster
        .put(json!({"apiVersion": "a.io/v1", "kind": "Boat", "metadata": {"namespace": "sea", "name": "a"}}));
    (cluster, boat)
}

#[test]
fn a_name_has_one_holder_in_a_group_until_it_is_free() {
    let mut cluster = TestCluster::new();
    for (group, plural) in [("a.io", "boats"), ("a.io", "ships"), ("b.io", "boats")] {
        cluster.put(definition(group, plural, "Boat"));
    }
    settle(&mut cluster);
    assert_eq!(reasons(&cluster, "boats.a.io"), "NoConflicts InitialNamesAccepted");
    assert_eq!(reasons(&cluster, "boats.b.io"), "NoConflicts InitialNamesAccepted");
    assert_eq!(reasons(&cluster, "ships.a.io"), "KindConflict NotAccepted");
    cluster.delete(DEFINITIONS, "", "boats.a.io", None);
    settle(&mut cluster);
    assert_eq!(reasons(&cluster, "ships.a.io"), "NoConflicts InitialNamesAccepted");
}

#[test]
fn a_later_conflict_keeps_the_kind_under_its_earlier_names() {
    let (mut cluster, _) = cluster_with_boat();
    cluster.put(definition("a.io", "ships", "Ship"));
    settle(&mut cluster);
    cluster
        .edit(DEFINITIONS, "", "boats.a.io", |it| it.set(&["spec", "names", "shortNames"], json!(["ship"])));
    settle(&mut cluster);
    assert_eq!(reasons(&cluster, "boats.a.io"), "ShortNamesConflict InitialNamesAccepted");
    assert_eq!(cluster.kinds().resolve("ship").map(|row| row.kind()), Some("Ship"));
}

#[test]
fn invalid_and_built_in_names_are_never_served_or_cleaned_up() {
    let mut cluster = TestCluster::new();
    cluster.put(json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"namespace": "sea", "name": "a"}}));
    for (group, expected) in
        [("coordination.k8s.io", "PluralConflict NotAccepted"), ("dotless", "InvalidDefinition")]
    {
        let created = cluster.put(definition(group, "leases", "Rental"));
        settle(&mut cluster);
        assert_eq!(reasons(&cluster, created.name()), expected);
        cluster.delete(DEFINITIONS, "", created.name(), None);
        settle(&mut cluster);
    }
    assert!(cluster.names(DEFINITIONS).is_empty());
    assert_eq!(cluster.names("coordination.k8s.io/leases"), ["a"]);
}

#[test]
fn a_definition_waits_for_the_finalizers_of_its_objects() {
    let (mut cluster, _) = cluster_with_boat();
    cluster.edit(BOATS, "sea", "a", |boat| boat.set(&["metadata", "finalizers"], json!(["a.io/anchor"])));
    cluster.delete(DEFINITIONS, "", "boats.a.io", None);
    settle(&mut cluster);
    assert!(reasons(&cluster, "boats.a.io").ends_with("InstanceDeletionInProgress"));
    cluster.edit(BOATS, "sea", "a", |boat| boat.set(&["metadata", "finalizers"], json!([])));
    settle(&mut cluster);
    assert!(cluster.names(DEFINITIONS).is_empty() && cluster.names(BOATS).is_empty());
}

#[test]
fn dependents_go_with_a_custom_owner_of_any_version() {
    let (mut cluster, boat) = cluster_with_boat();
    let owners = json!([{"apiVersion": "a.io/v1beta1", "kind": "Boat", "name": "a", "uid": boat.uid()}]);
    cluster.put(json!({"apiVersion": "a.io/v1", "kind": "Boat", "metadata": {"namespace": "sea", "name": "b", "ownerReferences": owners}}));
    settle(&mut cluster);
    assert_eq!(cluster.names(BOATS), ["a", "b"]);
    cluster.delete(BOATS, "sea", "a", None);
    settle(&mut cluster);
    assert!(cluster.names(BOATS).is_empty());
}

#[test]
fn quotas_count_custom_objects_and_namespaces_delete_them() {
    let (mut cluster, _) = cluster_with_boat();
    cluster.put(
        json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"namespace": "sea", "name": "q"},
        "spec": {"hard": {"count/boats.a.io": "2"}}}),
    );
    settle(&mut cluster);
    let quota = cluster.get("resourcequotas", "sea", "q").expect("the quota exists");
    assert_eq!(quota.text(&["status", "used", "count/boats.a.io"]), "1");
    cluster.delete("namespaces", "", "sea", None);
    settle(&mut cluster);
    assert!(cluster.names(BOATS).is_empty() && cluster.names("namespaces").is_empty());
}

#[test]
fn dependents_of_aggregated_owners_stay_beside_a_definition_of_the_same_kind() {
    let (mut cluster, _) = cluster_with_boat();
    cluster.put(json!({"apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService",
        "metadata": {"name": "v2.a.io"},
        "spec": {"group": "a.io", "version": "v2", "service": {"namespace": "sea", "name": "api"},
            "groupPriorityMinimum": 1, "versionPriority": 1}}));
    for (name, api_version) in [("aggregated", "a.io/v2"), ("custom", "a.io/v1"), ("unknown", "b.io/v1")] {
        let owner = json!({"apiVersion": api_version, "kind": "Boat", "name": "a", "uid": "another"});
        cluster.put(json!({"apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"namespace": "sea", "name": name, "ownerReferences": [owner]}}));
    }
    settle(&mut cluster);
    assert_eq!(cluster.names("configmaps"), ["aggregated", "unknown"]);
}
