//! Claims come before their pods, and go only as the retention policy says.

use super::*;
use crate::api::garbage_collector::GarbageCollector;
use crate::storage::StorageProtection;

fn with_claims(when_scaled: &str, when_deleted: &str) -> Value {
    json!({"volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": {"storageClassName": "fast"}}],
        "persistentVolumeClaimRetentionPolicy": {"whenScaled": when_scaled, "whenDeleted": when_deleted}})
}

/// The number of claims after garbage collection.
fn remaining_claims(cluster: &mut TestCluster) -> usize {
    cluster.run_by_events(&[Box::new(StatefulSet), Box::new(GarbageCollector), Box::new(StorageProtection)]);
    cluster.names(VOLUME_CLAIMS).len()
}

#[test]
fn claim_precedes_its_pod_and_replaces_the_volume_of_its_name() {
    let cluster = &mut new_cluster(with_claims("Retain", "Retain"));
    let scratch = |name: &str| json!({"name": name, "emptyDir": {}});
    set_spec(cluster, "template.spec.volumes", json!([scratch("tmp"), scratch("data")]));
    let created = "Create Claim data-db-0 in StatefulSet db successful";
    assert_eq!(events(cluster), [created, "Create Pod db-0 in StatefulSet db successful"]);
    let volume = json!({"name": "data", "persistentVolumeClaim": {"claimName": "data-db-0"}});
    assert_eq!(stored(cluster, PODS, "db-0")["spec"]["volumes"], json!([volume, scratch("tmp")]));
    let claim = stored(cluster, VOLUME_CLAIMS, "data-db-0");
    assert_eq!([&claim["metadata"]["labels"]["app"], &claim["spec"]["storageClassName"]], ["db", "fast"]);
    cluster.delete(VOLUME_CLAIMS, "default", "data-db-0", None);
    cluster.run_controllers(&[&StorageProtection]);
    assert_eq!(events(cluster), [created], "a pending pod gets its claim again");
}

#[test]
fn policy_decides_which_claims_outlive_scaling_and_deletion() {
    for (when_scaled, when_deleted, expected) in [
        ("Retain", "Retain", [3, 3]),
        ("Retain", "Delete", [3, 0]),
        ("Delete", "Retain", [1, 1]),
        ("Delete", "Delete", [1, 0]),
    ] {
        let cluster = &mut running_cluster(with_claims(when_scaled, when_deleted));
        let first = stored(cluster, VOLUME_CLAIMS, "data-db-0");
        cluster.delete(PODS, "default", "db-0", None);
        set_spec(cluster, "replicas", 1);
        let after_scaling = remaining_claims(cluster);
        assert_eq!(stored(cluster, VOLUME_CLAIMS, "data-db-0"), first, "a replaced pod keeps its claim");
        cluster.delete(STATEFUL_SETS, "default", "db", None);
        assert_eq!([after_scaling, remaining_claims(cluster)], expected, "{when_scaled} {when_deleted}");
    }
}

#[test]
fn change_to_retain_saves_claims_with_and_without_pods() {
    let cluster = &mut running_cluster(with_claims("Retain", "Delete"));
    set_spec(cluster, "replicas", 1);
    settle(cluster);
    set_spec(cluster, "persistentVolumeClaimRetentionPolicy.whenDeleted", "Retain");
    settle(cluster);
    cluster.delete(STATEFUL_SETS, "default", "db", None);
    assert_eq!(remaining_claims(cluster), 3);
}

#[test]
fn new_pod_does_not_start_on_a_claim_that_is_about_to_go() {
    let cluster = &mut running_cluster(with_claims("Delete", "Retain"));
    set_spec(cluster, "replicas", 2);
    settle(cluster);
    set_spec(cluster, "replicas", 3);
    assert_eq!(events(cluster), ["pod db-2 waits for the deletion of its old claim data-db-2"]);
    assert_eq!([remaining_claims(cluster), cluster.names(PODS).len()], [3, 3]);
}
