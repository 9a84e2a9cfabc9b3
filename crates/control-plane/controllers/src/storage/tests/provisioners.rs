//! Volumes that are made for claims: local-path, external provisioners and ephemeral volumes.

use xebec_volume_records::local_path::{EARLIER_BACKUP, EARLIER_CLAIM, NO_BACKUP};
use xebec_volume_records::volume_restore::{BackupChoice, RestoreOrder};

use super::*;
use crate::resources::{PODS, STORAGE_CLASSES};

const SELECTED_NODE: [&str; 3] = ["metadata", "annotations", "volume.kubernetes.io/selected-node"];

fn with_local_path(mut cluster: TestCluster) -> TestCluster {
    cluster.run_controllers(&[&LocalPathClass]);
    settle(&mut cluster);
    cluster
}

fn edit_claim(cluster: &mut TestCluster, path: &[&str], value: &str) {
    cluster.edit(VOLUME_CLAIMS, "default", "data", |claim| claim.set(path, value));
    settle(cluster);
}

fn only_volume(cluster: &TestCluster) -> Object {
    let [volume]: [Object; 1] = cluster.list(VOLUMES, None).try_into().expect("one volume");
    volume
}

#[test]
fn local_path_provisions_on_the_selected_node_expands_and_releases() {
    let mut cluster = with_local_path(cluster());
    put_claim(&mut cluster, "data", &json!({}));
    assert_eq!(binding(&cluster, "data"), "Pending WaitForFirstConsumer");
    edit_claim(&mut cluster, &SELECTED_NODE, "n2");
    let name = format!("pvc-{}", stored_claim(&cluster, "data").uid());
    let volume = only_volume(&cluster);
    assert_eq!(binding(&cluster, "data"), format!("Bound {name} WaitForFirstConsumer ProvisioningSucceeded"));
    assert_eq!(volume.text(&["spec", "local", "path"]), format!("/data/{name}"));
    assert_eq!(volume.text(&["spec", "persistentVolumeReclaimPolicy"]), "Delete");
    assert_eq!(volume.labels().collect::<Vec<_>>(), [("xebec.io/local-path-node", "n2")]);

    edit_claim(&mut cluster, &["spec", "resources", "requests", "storage"], "5Gi");
    assert_eq!(only_volume(&cluster).text(&["spec", "capacity", "storage"]), "5Gi");
    for field in ["capacity", "allocatedResources"] {
        assert_eq!(stored_claim(&cluster, "data").text(&["status", field, "storage"]), "5Gi", "{field}");
    }
    delete(&mut cluster, VOLUME_CLAIMS, "data");
    assert_eq!(phase(&cluster, &name), "Released");
}

fn set_disk_room(cluster: &mut TestCluster, room: &str) {
    cluster.edit(NODES, "", "n1", |node| {
        node.set(&["metadata", "annotations", "xebec.io/local-disk-room"], room)
    });
    settle(cluster);
}

#[test]
fn a_local_disk_is_created_and_grows_only_within_the_room_of_its_node() {
    let mut cluster = with_local_path(cluster());
    let spec = json!({"storageClassName": "local-disk", "resources": {"requests": {"storage": "1G"}}});
    put_claim(&mut cluster, "data", &spec);
    set_disk_room(&mut cluster, "900Mi");
    edit_claim(&mut cluster, &SELECTED_NODE, "n1");
    assert_eq!(stored_claim(&cluster, "data").get(&SELECTED_NODE), None);

    set_disk_room(&mut cluster, "3Gi");
    edit_claim(&mut cluster, &SELECTED_NODE, "n1");
    let volume = only_volume(&cluster);
    assert_eq!(volume.text(&["spec", "local", "path"]), format!("/data/{}/disk.img", volume.name()));
    assert_eq!(volume.annotation("xebec.io/formatted"), Some("false"));

    let mut grow_to = |size: &str| {
        edit_claim(&mut cluster, &["spec", "resources", "requests", "storage"], size);
        let claim = stored_claim(&cluster, "data").into_value();
        let volume = only_volume(&cluster).into_value();
        let conditions = claim["status"]["conditions"].as_array().into_iter().flatten();
        let mut words = vec![&volume["spec"]["capacity"]["storage"], &claim["status"]["capacity"]["storage"]];
        words.extend(conditions.map(|condition| &condition["type"]));
        Vec::from_iter(words.iter().filter_map(|word| word.as_str())).join(" ")
    };
    assert_eq!(grow_to("4Gi"), "954Mi 954Mi ControllerResizeError");
    assert_eq!(grow_to("3Gi"), "3Gi 954Mi FileSystemResizePending");
}

#[test]
fn only_a_local_disk_takes_the_mount_options_of_its_class() {
    for (provisioner, expected) in
        [("xebec.io/local-disk", json!([["noatime"]])), ("xebec.io/local-path", json!([]))]
    {
        let mut cluster = with_local_path(cluster());
        cluster.put(
            json!({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "own"},
            "provisioner": provisioner, "volumeBindingMode": "WaitForFirstConsumer", "mountOptions": ["noatime"]}),
        );
        put_claim(&mut cluster, "data", &json!({"storageClassName": "own"}));
        set_disk_room(&mut cluster, "3Gi");
        edit_claim(&mut cluster, &SELECTED_NODE, "n1");
        let volumes = cluster.list(VOLUMES, None).into_iter();
        let options =
            Vec::from_iter(volumes.map(|volume| volume.into_value()["spec"]["mountOptions"].clone()));
        assert_eq!(json!(options), expected, "{provisioner}");
    }
}

#[test]
fn the_local_disk_of_an_undone_claim_needs_no_room_and_is_never_formatted() {
    let mut cluster = with_local_path(cluster());
    put_claim(&mut cluster, "data", &json!({"storageClassName": "local-disk", "volumeMode": "Block"}));
    edit_claim(&mut cluster, &["metadata", "annotations", EARLIER_CLAIM], "old");
    set_disk_room(&mut cluster, "1Mi");
    edit_claim(&mut cluster, &SELECTED_NODE, "n1");
    assert!(binding(&cluster, "data").ends_with("ProvisioningFailed"), "no such image can be there");
    set_disk_room(&mut cluster, "2000Mi");
    assert_eq!(only_volume(&cluster).annotation("xebec.io/formatted"), Some("true"));
    assert!(binding(&cluster, "data").starts_with("Bound"));
}

#[test]
fn the_uid_of_an_earlier_claim_passes_to_the_new_volume() {
    let mut cluster = with_local_path(cluster());
    put_claim(&mut cluster, "data", &json!({}));
    edit_claim(&mut cluster, &["metadata", "annotations", EARLIER_CLAIM], "old");
    edit_claim(&mut cluster, &SELECTED_NODE, "n1");
    assert_eq!(only_volume(&cluster).annotation(EARLIER_CLAIM), Some("old"));
    assert_eq!(stored_claim(&cluster, "data").annotation(EARLIER_CLAIM), None);
}

#[test]
fn an_undone_claim_without_data_waits_until_its_user_chooses_a_backup_or_nothing() {
    for backup in [Some("76525ca8"), None] {
        let mut cluster = with_local_path(cluster());
        put_claim(&mut cluster, "data", &json!({}));
        edit_claim(&mut cluster, &["metadata", "annotations", EARLIER_CLAIM], "old");
        edit_claim(&mut cluster, &["metadata", "annotations", EARLIER_BACKUP], NO_BACKUP);
        edit_claim(&mut cluster, &SELECTED_NODE, "n1");
        assert_eq!(binding(&cluster, "data"), "Pending WaitForFirstConsumer ProvisioningFailed");
        cluster.edit(VOLUME_CLAIMS, "default", "data", |claim| match backup {
            Some(id) => claim.set(&["metadata", "annotations", EARLIER_BACKUP], id),
            None => drop(claim.remove(&["metadata", "annotations", EARLIER_CLAIM])),
        });
        settle(&mut cluster);
        let volume = only_volume(&cluster);
        let order = RestoreOrder::find_active(&volume).map(|order| (order.closes_volume(), order.backup));
        assert_eq!(order, backup.map(|id| (true, BackupChoice::Named(id.to_owned()))));
        assert_eq!(volume.annotation(EARLIER_CLAIM), None, "no node waits for a kept folder");
    }
}

#[test]
fn only_a_retained_volume_returns_to_its_undone_claim() {
    for (policy, expected) in [("Retain", "Bound"), ("Delete", "Released")] {
        let mut cluster = with_local_path(cluster());
        put_claim(&mut cluster, "data", &json!({}));
        edit_claim(&mut cluster, &SELECTED_NODE, "n1");
        let earlier = stored_claim(&cluster, "data");
        let volume = only_volume(&cluster);
        cluster.edit(VOLUMES, "", volume.name(), |it| {
            it.set(&["spec", "persistentVolumeReclaimPolicy"], policy)
        });
        delete(&mut cluster, VOLUME_CLAIMS, "data");
        put_claim(&mut cluster, "data", &json!({"volumeName": volume.name()}));
        assert_eq!(phase(&cluster, volume.name()), "Released");
        edit_claim(&mut cluster, &["metadata", "annotations", EARLIER_CLAIM], earlier.uid());
        assert_eq!(phase(&cluster, volume.name()), expected);
    }
}

#[test]
fn a_volume_that_is_given_to_a_new_claim_is_no_longer_to_be_deleted() {
    let mut cluster = with_local_path(cluster());
    put_claim(&mut cluster, "data", &json!({}));
    edit_claim(&mut cluster, &SELECTED_NODE, "n1");
    delete(&mut cluster, VOLUME_CLAIMS, "data");
    put_claim(&mut cluster, "data", &json!({"resources": {"requests": {"storage": "9Gi"}}}));
    let volume = only_volume(&cluster);
    let heir = stored_claim(&cluster, "data");
    assert_eq!(phase(&cluster, volume.name()), "Released");
    cluster.edit(VOLUMES, "", volume.name(), |volume| volume.set(&["spec", "claimRef", "uid"], heir.uid()));
    settle(&mut cluster);
    assert_eq!(phase(&cluster, volume.name()), "Available", "it is too small to be bound");
}

/// Release 0.1.0 bound pods without regard to their claims. The Node names its folder only once its new agent has started.
#[test]
fn a_claim_from_before_the_upgrade_gets_a_volume_on_the_node_of_its_pod() {
    let mut cluster = cluster();
    cluster.put_node("old");
    put_claim(&mut cluster, "data", &json!({}));
    put_pod(&mut cluster, "p", "old", &uses("data"));
    let mut cluster = with_local_path(cluster);
    assert_eq!(binding(&cluster, "data"), "Pending FailedBinding ProvisioningFailed");
    cluster.edit(NODES, "", "old", |node| {
        node.set(&["metadata", "annotations", "xebec.io/local-path-root"], "/d")
    });
    settle(&mut cluster);
    assert_eq!(only_volume(&cluster).text(&["metadata", "labels", "xebec.io/local-path-node"]), "old");
}

#[test]
fn the_scheduler_chooses_again_if_the_selected_node_is_gone() {
    let mut cluster = with_local_path(cluster());
    put_claim(&mut cluster, "data", &json!({}));
    edit_claim(&mut cluster, &SELECTED_NODE, "gone");
    assert_eq!(stored_claim(&cluster, "data").get(&SELECTED_NODE), None);
}

#[test]
fn pods_share_a_folder_on_its_node() {
    for mode in ["ReadWriteMany", "ReadOnlyMany"] {
        let mut cluster = with_local_path(cluster());
        put_claim(&mut cluster, "data", &json!({"accessModes": [mode]}));
        edit_claim(&mut cluster, &SELECTED_NODE, "n1");
        assert!(binding(&cluster, "data").starts_with("Bound"), "{mode}");
        let volume = &cluster.list(VOLUMES, None)[0];
        assert_eq!(volume.get(&["spec", "accessModes"]), Some(&json!([mode])));
        assert_eq!(xebec_volume_records::local_path::folder_node(volume), Some("n1"));
    }
}

#[test]
fn local_path_refuses_what_a_folder_cannot_give() {
    for spec in [
        json!({"volumeMode": "Block"}),
        json!({"dataSource": {"kind": "PersistentVolumeClaim", "name": "original"}}),
    ] {
        let mut cluster = with_local_path(cluster());
        put_claim(&mut cluster, "data", &spec);
        edit_claim(&mut cluster, &SELECTED_NODE, "n1");
        assert_eq!(binding(&cluster, "data"), "Pending ProvisioningFailed", "{spec}");
    }
}

#[test]
fn an_external_default_class_stays_the_default_and_gets_its_annotation() {
    let mut cluster = cluster();
    let annotations = json!({"storageclass.kubernetes.io/is-default-class": "true"});
    cluster.put(
        json!({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "example.com/disk",
        "metadata": {"name": "disk", "annotations": annotations}}),
    );
    let mut cluster = with_local_path(cluster);
    let built_in = cluster.get(STORAGE_CLASSES, "", "local-path").expect("the class exists");
    assert_eq!(built_in.annotation("storageclass.kubernetes.io/is-default-class"), Some("false"));
    put_claim(&mut cluster, "data", &json!({}));
    let claim = stored_claim(&cluster, "data");
    assert_eq!(claim.annotation("volume.kubernetes.io/storage-provisioner"), Some("example.com/disk"));
    let reference = json!({"namespace": "default", "name": "data", "uid": claim.uid()});
    put_volume(&mut cluster, "v", "2Gi", &json!({"storageClassName": "disk", "claimRef": reference}));
    edit_claim(&mut cluster, &["spec", "resources", "requests", "storage"], "5Gi");
    assert_eq!(binding(&cluster, "data"), "Bound v ExternalProvisioning ExternalExpanding");
    assert_eq!(stored_claim(&cluster, "data").text(&["status", "capacity", "storage"]), "2Gi");
}

#[test]
fn an_ephemeral_claim_lives_as_long_as_its_pod() {
    let mut cluster = with_local_path(cluster());
    let template = json!({"metadata": {"labels": {"a": "b"}}, "spec": claim_spec(&json!({}))});
    put_pod(&mut cluster, "p", "n1", &json!({"ephemeral": {"volumeClaimTemplate": template}}));
    assert_eq!(stored_claim(&cluster, "p-v").labels().collect::<Vec<_>>(), [("a", "b")]);
    assert_eq!(only_volume(&cluster).text(&["status", "phase"]), "Bound");
    delete(&mut cluster, PODS, "p");
    assert_eq!(only_volume(&cluster).text(&["status", "phase"]), "Released");
}

#[test]
fn a_class_of_k3s_is_served_unless_its_provisioner_is_installed() {
    for (image, volumes) in [("nginx", 1), ("rancher/local-path-provisioner:v0.0.32", 0)] {
        let mut cluster = with_local_path(cluster());
        cluster.put(
            json!({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "k3s"},
            "provisioner": "rancher.io/local-path", "volumeBindingMode": "WaitForFirstConsumer"}),
        );
        let template = json!({"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": image}]}});
        cluster.put(json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "d", "namespace": "default"},
            "spec": {"selector": {"matchLabels": {"a": "b"}}, "template": template}}));
        put_claim(&mut cluster, "data", &json!({"storageClassName": "k3s"}));
        edit_claim(&mut cluster, &SELECTED_NODE, "n1");
        assert_eq!(cluster.list(VOLUMES, None).len(), volumes, "{image}");
        assert_eq!(binding(&cluster, "data").starts_with("Bound"), volumes == 1);
        delete(&mut cluster, crate::resources::DEPLOYMENTS, "d");
        assert_eq!(cluster.list(VOLUMES, None).len(), 1, "{image}");
    }
}
