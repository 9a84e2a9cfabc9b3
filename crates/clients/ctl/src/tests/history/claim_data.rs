//! An undo gives a pod the newest data that its claim has left, or no claim at all. No node has a folder here.

use super::*;

const CLAIMS: &str = "persistentvolumeclaims";
const SET: &str = "
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: team}
spec:
  replicas: 3
  selector: {matchLabels: {app: db}}
  template: {metadata: {labels: {app: db}}, spec: {containers: [{name: db, image: 'db:1'}]}}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
";

/// As the controllers leave a set with three bound claims. The last of them has a backup.
async fn start_with_set() -> (FakeApiServer, TestCluster) {
    let (fixture, admin) = start().await;
    prepare(&admin, "create namespace team").await;
    apply_manifest(&admin.client, SET).await;
    for name in ["data-db-0", "data-db-1", "data-db-2"] {
        let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name, "namespace": "team"},
            "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}});
        let target = Target::new("", "", CLAIMS, "team", "", "").expect("a target");
        let controller = RequestContext::system("stateful-set", 1);
        fixture.server.create(&controller, &target, Object::from_typed(&claim)).await.expect("created");
        bind(&fixture, name, (name == "data-db-2").then_some('a'));
    }
    fixture.clock.advance(600);
    (fixture, admin)
}

/// Gives a claim a volume, whose backup has an ID of this digit.
fn bind(fixture: &FakeApiServer, name: &str, backup: Option<char>) {
    let mut uid = String::new();
    edit_stored(fixture, Key::new(CLAIMS, "team", name), |claim| {
        claim.uid().clone_into(&mut uid);
        claim.set(&["spec", "volumeName"], format!("pvc-{uid}"));
        claim.remove(&["metadata", "finalizers"]);
        claim.remove(&["metadata", "annotations", "xebec.io/earlier-claim"]);
    });
    let last = backup.map(
        |digit| json!({"id": digit.to_string().repeat(64), "time": "2026-11-24T03:00:00Z", "clusterId": "1"}),
    );
    let annotations = json!({"xebec.io/backup-status": json!({"last": last}).to_string()});
    let name = format!("pvc-{uid}");
    let volume =
        json!({"metadata": {"name": name, "annotations": annotations}, "spec": {"claimRef": {"uid": uid}}});
    let operations =
        vec![Operation::Put(Key::new("persistentvolumes", "", &name), volume.to_string().into())];
    fixture.store.propose_elsewhere(&Transaction { operations, ..Transaction::default() });
}

async fn awaited_backup(admin: &TestCluster, claim: &str) -> String {
    admin
        .xctl(&format!(
            r"get pvc/{claim} -n team -o jsonpath={{.metadata.annotations.xebec\.io/earlier-backup}}"
        ))
        .await
}

#[tokio::test]
async fn the_undo_of_a_scale_brings_its_claims_back_first() {
    let (fixture, admin) = start_with_set().await;
    prepare(&admin, "scale sts/db -n team --replicas 1").await;
    delete_as_controller(&fixture, "", CLAIMS, "data-db-2").await;
    edit_stored(&fixture, Key::new(CLAIMS, "team", "data-db-1"), |claim| {
        let pod =
            json!({"apiVersion": "v1", "kind": "Pod", "name": "db-1", "uid": "gone", "controller": true});
        claim.set(&["metadata", "ownerReferences"], json!([pod]));
    });
    let mut output = transcript(&admin, "undo sts/db -n team").await;
    delete_as_controller(&fixture, "", CLAIMS, "data-db-1").await;
    output += &transcript(&admin, "undo sts/db -n team").await;
    expect![[r#"
        $ xctl undo sts/db -n team
        error: statefulsets/db stays: its claim data-db-1 is still being deleted; try again when that is gone
        [failed]
        $ xctl undo sts/db -n team
        create persistentvolumeclaim/data-db-1
            ! its data does not come back, and no backup is known: its pods wait until `xctl annotate -n team pvc/data-db-1 xebec.io/earlier-claim-` starts it empty
            ! it no longer has an owner
        create persistentvolumeclaim/data-db-2
            ! its folder is gone: it is filled from its newest backup aaaaaaaa, and lacks later writes
        change statefulset.apps/db
            spec.replicas: 1 → 3
        persistentvolumeclaim/data-db-1 created
        persistentvolumeclaim/data-db-2 created
        statefulset.apps/db changed
    "#]].assert_eq(&output);
    assert_eq!(awaited_backup(&admin, "data-db-1").await, "none");
    assert_eq!(awaited_backup(&admin, "data-db-2").await, "a".repeat(64));
}

#[tokio::test]
async fn a_set_comes_back_only_with_its_claims_even_if_those_went_first() {
    let (fixture, admin) = start_with_set().await;
    let changes = "
        delete -n team pvc/data-db-2 sts/db --wait=false
        create role sets --verb get,list,create,update --resource statefulsets.apps -n team
        create rolebinding sets --role sets --user bob -n team";
    prepare(&admin, changes).await;
    let bob = user(&fixture, "bob", "users").await;
    let mut output = transcript(&bob, "undo sts/db -n team").await;
    let grant = "
        create role claims --verb get,update --resource persistentvolumeclaims -n team
        create rolebinding claims --role claims --user bob -n team";
    prepare(&admin, grant).await;
    output += &transcript(&bob, "undo sts -n team --to 9:35 --yes").await;
    output += &transcript(&admin, "undo sts/db -n team").await;
    expect![[r#"
        $ xctl undo sts/db -n team
        error: statefulsets/db stays: its claim data-db-2 must come back first, and you may not read that
        [failed]
        $ xctl undo sts -n team --to 9:35 --yes
        create persistentvolumeclaim/data-db-2
            ! its folder is gone: it is filled from its newest backup aaaaaaaa, and lacks later writes
        create statefulset.apps/db
        error: persistentvolumeclaim/data-db-2: persistentvolumeclaims is forbidden: User "bob" cannot create resource "persistentvolumeclaims" in API group "" in the namespace "team"; ask the cluster administrator for a role binding, or use another user's --kubeconfig
        error: statefulset.apps/db: left out, because persistentvolumeclaim/data-db-2 has not come back
        error: 2 of 2 writes failed; a second run plans only what is left
        [failed]
        $ xctl undo sts/db -n team
        create persistentvolumeclaim/data-db-2
            ! its folder is gone: it is filled from its newest backup aaaaaaaa, and lacks later writes
        create statefulset.apps/db
        persistentvolumeclaim/data-db-2 created
        statefulset.apps/db created
    "#]].assert_eq(&output);
}

#[tokio::test]
async fn an_owner_comes_back_with_its_claim() {
    let (fixture, admin) = start_with_set().await;
    prepare(&admin, "create configmap cluster -n team").await;
    let uid = admin.xctl("get cm/cluster -n team -o jsonpath={.metadata.uid}").await;
    edit_stored(&fixture, Key::new(CLAIMS, "team", "data-db-2"), |claim| {
        let owner = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "cluster", "uid": uid, "controller": true});
        claim.set(&["metadata", "ownerReferences"], json!([owner]));
    });
    prepare(&admin, "delete cm/cluster -n team").await;
    assert!(
        admin.xctl("undo cm/cluster -n team").await.contains("its claim data-db-2 is still being deleted")
    );
    delete_as_controller(&fixture, "", CLAIMS, "data-db-2").await;
    prepare(&admin, "undo cm/cluster -n team").await;
    assert_eq!(awaited_backup(&admin, "data-db-2").await, "a".repeat(64));
}

#[tokio::test]
async fn the_backup_follows_the_data_through_undos_and_not_the_name() {
    let (fixture, admin) = start_with_set().await;
    let delete_and_undo = "delete pvc/data-db-2 -n team --wait=false \n undo pvc/data-db-2 -n team --to 9:35";
    prepare(&admin, delete_and_undo).await;
    bind(&fixture, "data-db-2", Some('b'));
    prepare(&admin, delete_and_undo).await;
    assert_eq!(awaited_backup(&admin, "data-db-2").await, "b".repeat(64));

    // As if it had got a kept folder, and no backup of its own yet.
    edit_stored(&fixture, Key::new(CLAIMS, "team", "data-db-2"), |claim| {
        claim.remove(&["metadata", "annotations", "xebec.io/earlier-backup"]);
    });
    bind(&fixture, "data-db-2", None);
    prepare(&admin, "delete pvc/data-db-2 -n team --wait=false").await;
    let namesake =
        "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data-db-2, namespace: team},
        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";
    apply_manifest(&admin.client, namesake).await;
    bind(&fixture, "data-db-2", Some('c'));
    prepare(&admin, delete_and_undo).await;
    assert_eq!(awaited_backup(&admin, "data-db-2").await, "b".repeat(64));
}
