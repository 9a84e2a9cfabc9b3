//! Tests for claims without a volume, for the pods that wait for them, and for volumes.

use expect_test::{Expect, expect};
use xebec_json::{Value, json};
use xebec_volume_records::volume_restore::{BackupChoice, RESTORE, RestoreOrder, RestorePhase};

use super::{Situation, node, owned_by, pod, pod_with_state};

const CLAIM: &str = "PersistentVolumeClaim/data";

fn claim(class: &str) -> Value {
    json!({"kind": "PersistentVolumeClaim", "metadata": {"name": "data", "namespace": "default"},
        "spec": {"storageClassName": class, "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "2Gi"}}},
        "status": {"phase": "Pending"}})
}

fn volume(name: &str, size: &str, phase: &str) -> Value {
    json!({"kind": "PersistentVolume", "metadata": {"name": name}, "status": {"phase": phase},
        "spec": {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": size}}})
}

fn unscheduled_user() -> Value {
    let mut user = pod("db-0");
    user["spec"]["nodeName"] = "".into();
    user["spec"]["volumes"] = json!([{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]);
    user["status"] = json!({"phase": "Pending"});
    user
}

fn situation(claim: Value) -> Situation {
    let class = |name: &str, provisioner: &str, mode: &str| json!({"kind": "StorageClass", "metadata": {"name": name}, "provisioner": provisioner, "volumeBindingMode": mode});
    Situation::default()
        .with(node("n1", "2", "4Gi"))
        .with(class("local-path", "xebec.io/local-path", "WaitForFirstConsumer"))
        .with(class("disk", "csi.example.com", "Immediate"))
        .with(claim)
}

#[test]
fn claim_waits_for_a_pod() {
    situation(claim("local-path")).check(CLAIM, &expect!["PersistentVolumeClaim data is pending because its class waits for the first pod that uses it; create that pod, and the claim gets a volume on its node."]);
    let mut user = unscheduled_user();
    user["spec"]["nodeSelector"] = json!({"disk": "ssd"});
    situation(claim("local-path")).with(user).check(CLAIM, &expect!["Pod db-0 has been Pending for 10m: its nodeSelector requires disk=ssd, which no node has; label a suitable node, for example with `xctl label node n1 disk=ssd`, or change the nodeSelector. As a result, PersistentVolumeClaim data gets no volume until db-0 has a node."]);
}

#[test]
fn class_is_missing_or_its_driver_is() {
    situation(claim("standard")).with(unscheduled_user()).check("Pod/db-0", &expect!["PersistentVolumeClaim data is pending because its StorageClass standard does not exist; create that class, or create the claim again with storageClassName: local-path. As a result, Pod db-0 is waiting for its volume."]);
    situation(claim("disk")).with(unscheduled_user()).check(CLAIM, &expect!["PersistentVolumeClaim data is pending because the provisioner csi.example.com of its class disk has not created a volume; check that this driver is installed and running, or use the class local-path. Pods waiting for it: db-0."]);
}

#[test]
fn folder_can_be_shared_and_a_replicated_volume_cannot() {
    let shared = |class: &str| {
        let mut shared = claim(class);
        shared["spec"]["accessModes"] = json!(["ReadWriteMany"]);
        situation(shared)
    };
    shared("local-path").check(CLAIM, &expect!["PersistentVolumeClaim data is pending because its class waits for the first pod that uses it; create that pod, and the claim gets a volume on its node."]);
    let class = json!({"kind": "StorageClass", "metadata": {"name": "mirrored"}, "provisioner": "xebec.io/replicated",
        "volumeBindingMode": "WaitForFirstConsumer"});
    shared("mirrored").with(class).check(CLAIM, &expect!["PersistentVolumeClaim data is pending because a volume of the class mirrored is a file system that one node mounts and cannot have the access mode ReadWriteMany; to get a volume, create the claim again with ReadWriteOnce, or use the class of a CSI driver."]);
}

#[test]
fn no_volume_fits() {
    situation(claim(""))
        .with(volume("small", "1Gi", "Available"))
        .with(volume("used", "2Gi", "Released"))
        .check(CLAIM, &expect!["PersistentVolumeClaim data is pending because it has no StorageClass and no PersistentVolume fits (small is too small and used still has the spec.claimRef of a deleted claim); create a volume that fits, or create the claim again with storageClassName: local-path."]);
}

#[test]
fn another_claim_has_taken_the_volume_that_fits() {
    let mut taken = volume("large", "10Gi", "Bound");
    taken["spec"]["claimRef"] = json!({"namespace": "default", "name": "cache"});
    situation(claim("")).with(volume("small", "1Gi", "Available")).with(taken).check(CLAIM, &expect!["PersistentVolumeClaim data is pending because it has no StorageClass and no PersistentVolume fits (small is too small and large would, but the claim default/cache has taken it); create a volume that fits, or create the claim again with storageClassName: local-path."]);
}

#[test]
fn class_of_volumes_made_by_hand_needs_no_object() {
    let mut small = volume("small", "1Gi", "Available");
    small["spec"]["storageClassName"] = "manual".into();
    situation(claim("manual")).with(small).check(CLAIM, &expect!["PersistentVolumeClaim data is pending because its class manual has no provisioner and no PersistentVolume fits (small is too small); create a volume that fits, or create the claim again with storageClassName: local-path."]);
}

#[test]
fn claim_from_a_template_changes_only_with_its_set() {
    let mut claim = claim("standard");
    let mut user = unscheduled_user();
    claim["metadata"]["name"] = "data-db-0".into();
    user["spec"]["volumes"][0]["persistentVolumeClaim"]["claimName"] = "data-db-0".into();
    situation(claim)
        .with(json!({"kind": "StatefulSet", "metadata": {"name": "db", "namespace": "default"}}))
        .with(owned_by(user, "StatefulSet/db"))
        .check("Pod/db-0", &expect!["PersistentVolumeClaim data-db-0 is pending because its StorageClass standard does not exist; create that class, or create the claim again with storageClassName: local-path. As a result, Pod db-0 is waiting for its volume. Claim templates cannot change, so a different claim needs StatefulSet db to be created again too."]);
}

#[test]
fn named_volume_is_missing_or_lost() {
    let mut named = claim("");
    named["spec"]["volumeName"] = "v".into();
    situation(named.clone()).check(CLAIM, &expect!["PersistentVolumeClaim data is pending because the volume v that it names does not exist; create or correct that volume, or create the claim again without spec.volumeName."]);
    named["status"]["phase"] = "Lost".into();
    situation(named).check(CLAIM, &expect!["PersistentVolumeClaim data is lost because its volume v was deleted or given to another claim; create the PersistentVolume v again for the same data, or delete the claim to start afresh."]);
}

#[test]
fn volume_follows_its_claim() {
    let check = |phase: &str, policy: &str, expected: &Expect| {
        let mut volume = volume("v", "1Gi", phase);
        volume["spec"]["claimRef"] = json!({"namespace": "shop", "name": "data"});
        volume["spec"]["persistentVolumeReclaimPolicy"] = policy.into();
        Situation::default().with(volume).check("PersistentVolume/v", expected);
    };
    check(
        "Bound",
        "Retain",
        &expect!["(healthy) PersistentVolume v is healthy: it is bound to the claim shop/data."],
    );
    check(
        "Released",
        "Retain",
        &expect![[
            r#"PersistentVolume v keeps the data of the deleted claim shop/data, so no other claim gets it; to offer it again with that data, run `xctl patch pv v -p '{"spec":{"claimRef":null}}'`."#
        ]],
    );
    check(
        "Released",
        "Delete",
        &expect![
            "PersistentVolume v waits for its deletion, because its claim shop/data is gone; check that its driver runs or, for a folder, that its node is up."
        ],
    );
    check(
        "Failed",
        "Delete",
        &expect![
            "PersistentVolume v has lost its claim shop/data, and nothing carries out its policy Delete; remove its data by hand, then delete the volume."
        ],
    );
}

#[test]
fn bound_claim_has_lost_its_folder() {
    let mut bound = claim("local-path");
    bound["spec"]["volumeName"] = "pvc-1".into();
    bound["status"]["phase"] = "Bound".into();
    let message = r#"MountVolume.SetUp failed for volume "v" : folder /data/pvc-1 of PersistentVolume "pvc-1" is gone: restore it, or create it to start without the data"#;
    let waiting = json!({"waiting": {"reason": "ContainerCreating", "message": message}});
    let mut user = pod_with_state("db-0", &waiting, &json!({}));
    user["spec"]["volumes"] = unscheduled_user()["spec"]["volumes"].take();
    let lost = situation(bound).with(user);
    lost.check(CLAIM, &expect!["PersistentVolumeClaim data lacks its data: the folder /data/pvc-1 on node n1 is gone; restore that folder, or create it with mode 777 to start without the data."]);
    lost.check("Pod/db-0", &expect!["Pod db-0 lacks its data: the folder /data/pvc-1 on node n1 is gone; restore that folder, or create it with mode 777 to start without the data."]);
}

#[test]
fn restore_has_failed_or_waits_for_a_node() {
    let check = |phase: RestorePhase, error: &str, expected: &Expect| {
        let mut bound = claim("local-path");
        bound["spec"]["volumeName"] = "pvc-1".into();
        bound["status"]["phase"] = "Bound".into();
        let new_order = RestoreOrder::new("1".to_owned(), BackupChoice::Named("data".to_owned()));
        let order = RestoreOrder { phase, error: error.to_owned(), ..new_order };
        let mut restored = volume("pvc-1", "2Gi", "Bound");
        restored["metadata"]["annotations"] = json!({RESTORE: json!(order).to_string()});
        situation(bound).with(restored).check(CLAIM, expected);
    };
    check(
        RestorePhase::Copying,
        "",
        &expect!["PersistentVolumeClaim data is being restored from a backup; check again in a moment."],
    );
    check(
        RestorePhase::Copying,
        "a pack is\ncut off.",
        &expect![
            "PersistentVolumeClaim data is being restored from a backup; the leader tries again; `xctl volume restore data --from BACKUP` chooses another backup. The last attempt has failed: a pack is cut off."
        ],
    );
    check(
        RestorePhase::Checking,
        "node n2 may still have the data: start it",
        &expect![
            "PersistentVolumeClaim data may lack its data, because the cluster was restored; the leader keeps asking the nodes. The last attempt has failed: node n2 may still have the data: start it."
        ],
    );
}

#[test]
fn replicated_volume_has_one_copy_or_none_that_can_serve() {
    let check = |standings: [&str; 2], report: Value, expected: &Expect| {
        let mut bound = claim("replicated");
        bound["spec"]["volumeName"] = "pvc-1".into();
        bound["status"]["phase"] = "Bound".into();
        let copies = standings.map(|standing| json!({"standing": standing, "epoch": 1, "isDamaged": false}));
        let record = json!({"replaces": "1", "record": {"primary": "First", "copies": copies},
            "members": [{"node": "n1", "report": report}, {"node": "n2"}]});
        let mut replicated = volume("pvc-1", "2Gi", "Bound");
        replicated["metadata"]["annotations"] = json!({"xebec.io/replication": record.to_string()});
        situation(bound).with(replicated).check(CLAIM, expected);
    };
    check(
        ["Alone", "Out"],
        json!({}),
        &expect![
            "PersistentVolumeClaim data would not survive the loss of node n1: node n2 is not ready; start node n2."
        ],
    );
    check(
        ["Joined", "Current"],
        json!({"wait": "PeerToReturn", "isUsable": true}),
        &expect![
            "PersistentVolumeClaim data has no copy that can serve: node n2, which has a current copy, is not ready, and the copy on node n1 may lack writes; start node n2. If the copy on node n2 is gone for good, `xctl volume accept-loss -n default data n1` goes on without the writes that only it has."
        ],
    );
    check(
        ["Joined", "Current"],
        json!({"wait": "PeerToReturn"}),
        &expect![
            "PersistentVolumeClaim data has no copy that can serve: node n2, which has a current copy, is not ready, and node n1 has no whole copy; start node n2."
        ],
    );
    check(
        ["Alone", "Out"],
        json!({"wait": "LostData"}),
        &expect![
            "PersistentVolumeClaim data has no copy that can serve: node n2 is not ready, and the copy on node n1 is lost or damaged; start node n2."
        ],
    );
}

#[test]
fn replicated_volume_has_copies_that_differ() {
    let mut bound = claim("replicated");
    bound["spec"]["volumeName"] = "pvc-1".into();
    bound["status"]["phase"] = "Bound".into();
    let copy = json!({"standing": "Current", "epoch": 1, "isDamaged": false});
    let record = json!({"replaces": "1", "record": {"primary": "First", "copies": [copy, copy]},
        "members": [{"node": "n1"}, {"node": "n2"}], "comparison": {"differingBytes": 8192}});
    let mut replicated = volume("pvc-1", "2Gi", "Bound");
    replicated["metadata"]["annotations"] = json!({"xebec.io/replication": record.to_string()});
    let second = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n2"},
        "status": {"conditions": [{"type": "Ready", "status": "True"}]}});
    situation(bound).with(replicated).with(second).check(CLAIM, &expect!["PersistentVolumeClaim data has copies that have differed in 8 KiB, so a disk of node n1 or n2 may be failing; check the application's data. If it is sound, `xctl volume compare -n default data --repair` gives node n2 the same, and ends this report."]);
}
