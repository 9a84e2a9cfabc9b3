//! Volumes that are made by hand: binding, release and protection.

use super::*;
use crate::resources::{ATTRIBUTES_CLASSES, PODS};

#[test]
fn claims_take_the_smallest_volume_that_fits() {
    let mut cluster = cluster();
    for (name, size, spec) in [
        ("tiny", "1Gi", json!({})),
        ("large", "9Gi", json!({})),
        ("medium", "3Gi", json!({})),
        ("shared", "2Gi", json!({"accessModes": ["ReadWriteOnce", "ReadWriteMany"]})),
        ("block", "2Gi", json!({"volumeMode": "Block"})),
        ("fast", "2Gi", json!({"storageClassName": "fast"})),
        ("reserved", "5Gi", json!({"claimRef": {"namespace": "default", "name": "heir"}})),
        ("chosen", "20Gi", json!({})),
    ] {
        put_volume(&mut cluster, name, size, &spec);
    }
    for (name, spec, expected) in [
        ("picky", json!({"selector": {"matchLabels": {"name": "chosen"}}}), "Bound chosen"),
        ("first", json!({}), "Bound medium"),
        ("heir", json!({}), "Bound reserved"),
        ("second", json!({}), "Bound large"),
        ("many", json!({"accessModes": ["ReadWriteMany"]}), "Bound shared"),
        ("late", json!({}), "Pending FailedBinding"),
        ("classy", json!({"storageClassName": "fast"}), "Bound fast"),
        ("greedy", json!({"volumeName": "tiny"}), "Pending tiny VolumeMismatch"),
        ("thief", json!({"volumeName": "large"}), "Pending large FailedBinding"),
        ("raw", json!({"volumeName": "block", "volumeMode": "Block"}), "Bound block"),
    ] {
        put_claim(&mut cluster, name, &spec);
        assert_eq!(binding(&cluster, name), expected, "{name}");
    }
    assert_eq!(stored_claim(&cluster, "first").text(&["status", "capacity", "storage"]), "3Gi");
    assert_eq!([phase(&cluster, "medium"), phase(&cluster, "tiny")], ["Bound", "Available"]);
    put_volume(&mut cluster, "new", "2Gi", &json!({}));
    assert_eq!(binding(&cluster, "late"), "Bound new FailedBinding");
}

#[test]
fn an_interrupted_binding_continues_with_the_same_volume() {
    let mut cluster = cluster();
    put_volume(&mut cluster, "large", "9Gi", &json!({}));
    let metadata = json!({"namespace": "default", "name": "data"});
    let claim = cluster
        .put(json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata,
        "spec": claim_spec(&json!({}))}));
    let mut plan =
        ClaimBinder.reconcile(&cluster, &ObjectKey::from_object(VOLUME_CLAIMS, &claim), cluster.now);
    plan.actions.truncate(1);
    cluster.apply(&plan).expect("the write succeeds");
    put_volume(&mut cluster, "better", "2Gi", &json!({}));
    assert_eq!([binding(&cluster, "data"), phase(&cluster, "better")], ["Bound large", "Available"]);
}

#[test]
fn a_released_volume_goes_to_no_claim_until_its_reference_is_removed() {
    for (policy, expected) in [("Retain", "Released"), ("Delete", "Failed"), ("Recycle", "Failed")] {
        let mut cluster = cluster();
        put_volume(&mut cluster, "v", "2Gi", &json!({"persistentVolumeReclaimPolicy": policy}));
        put_claim(&mut cluster, "data", &json!({}));
        delete(&mut cluster, VOLUME_CLAIMS, "data");
        put_claim(&mut cluster, "data", &json!({}));
        assert_eq!([phase(&cluster, "v"), binding(&cluster, "data")], [expected, "Pending FailedBinding"]);
        cluster.edit(VOLUMES, "", "v", |volume| drop(volume.remove(&["spec", "claimRef"])));
        settle(&mut cluster);
        assert_eq!(binding(&cluster, "data"), "Bound v FailedBinding");
    }
}

#[test]
fn objects_in_use_outlive_their_deletion() {
    let mut cluster = cluster();
    cluster.put(json!({"apiVersion": "storage.k8s.io/v1", "kind": "VolumeAttributesClass", "metadata": {"name": "gold"}}));
    let gold = json!({"volumeAttributesClassName": "gold"});
    put_volume(&mut cluster, "v", "2Gi", &gold);
    put_claim(&mut cluster, "data", &gold);
    put_pod(&mut cluster, "p", "n1", &uses("data"));
    let objects = [(ATTRIBUTES_CLASSES, "gold"), (VOLUMES, "v"), (VOLUME_CLAIMS, "data")];
    let counts = |cluster: &TestCluster| objects.map(|(resource, _)| cluster.names(resource).len());
    objects.iter().for_each(|(resource, name)| delete(&mut cluster, resource, name));
    assert_eq!((counts(&cluster), binding(&cluster, "data").as_str()), ([1; 3], "Bound v"));
    delete(&mut cluster, PODS, "p");
    assert_eq!(counts(&cluster), [0; 3]);
}

#[test]
fn a_claim_is_lost_without_its_volume_and_takes_no_other() {
    let mut cluster = cluster();
    put_volume(&mut cluster, "v", "2Gi", &json!({}));
    put_claim(&mut cluster, "data", &json!({}));
    put_volume(&mut cluster, "other", "2Gi", &json!({}));
    delete(&mut cluster, VOLUMES, "v");
    cluster.edit(VOLUMES, "", "v", |volume| drop(volume.remove(&["metadata", "finalizers"])));
    settle(&mut cluster);
    assert_eq!(binding(&cluster, "data"), "Lost v ClaimLost");
    put_volume(&mut cluster, "v", "2Gi", &json!({}));
    assert_eq!(binding(&cluster, "data"), "Bound v ClaimLost");
}
