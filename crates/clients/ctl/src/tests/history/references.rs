//! No undo hands an object to the garbage collector, or a volume to its reclaim policy.

use expect_test::expect;
use xebec_ctl_core::undo;
use xebec_json::{Value, json};

use super::{TestCluster, apply_manifest, prepare, start, test_session, transcript};

const DISOWN: &str = r#"patch pvc data -p {"metadata":{"ownerReferences":null}}"#;

async fn reference_to(admin: &TestCluster, kind: &str, name: &str) -> Value {
    let uid = admin.xctl(&format!("get {kind}/{name} -o jsonpath={{.metadata.uid}}")).await;
    json!({"apiVersion": "v1", "kind": kind, "name": name, "uid": uid})
}

async fn create_claim(admin: &TestCluster, owners: &[Value]) {
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data", "ownerReferences": owners},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}});
    apply_manifest(&admin.client, &claim.to_string()).await;
}

#[tokio::test]
async fn an_owner_that_is_going_gone_or_made_anew_does_not_come_back() {
    let (_fixture, admin) = start().await;
    create_claim(&admin, &[reference_to(&admin, "ConfigMap", "shop").await]).await;
    prepare(&admin, DISOWN).await;
    let session = test_session(admin.client.clone(), None);
    let request = session.history_request(None, "", Some("1006")).expect("valid");
    let mut plan = session.plan_undo(&request).await.expect("a plan");
    for change in [
        "delete cm shop --cascade=foreground --wait=false",
        r#"patch cm shop -p {"metadata":{"finalizers":null}}"#,
        "create configmap shop",
    ] {
        prepare(&admin, change).await;
        let output = admin.xctl("undo pvc/data --yes").await;
        assert!(output.contains("data stays: the object that it referred to is gone"), "{change}: {output}");
        let newer = session.plan_undo(&request).await.expect("a plan");
        undo::renew_preconditions(&mut plan, newer).expect_err("the owner went while the user read the plan");
    }
}

#[tokio::test]
async fn a_living_owner_comes_back() {
    let (_fixture, admin) = start().await;
    let owners =
        [reference_to(&admin, "ConfigMap", "shop").await, reference_to(&admin, "Service", "web").await];
    create_claim(&admin, &owners).await;
    prepare(&admin, &format!("{DISOWN} \n delete cm shop")).await;
    assert!(admin.xctl("undo pvc/data --yes").await.contains("! its earlier owner ConfigMap shop is gone"));
    assert_eq!(admin.xctl("get pvc/data -o jsonpath={.metadata.ownerReferences[*].name}").await, "web");
}

#[tokio::test]
async fn a_newer_owner_of_a_claim_is_not_deleted() {
    let (_fixture, admin) = start().await;
    prepare(&admin, "create configmap new").await;
    create_claim(&admin, &[reference_to(&admin, "ConfigMap", "new").await]).await;
    expect![[r#"
        $ xctl undo --to 9:15 --yes
        ! configmaps/new is newer, but stays: it owns a claim, a volume or an older object
        ! persistentvolumeclaims/data is newer, but stays: its content could not be brought back
        error: none of these changes can be taken back
        [failed]
    "#]]
    .assert_eq(&transcript(&admin, "undo --to 9:15 --yes").await);
}

#[tokio::test]
async fn other_references_do_not_get_a_lost_uid_back() {
    let (_fixture, admin) = start().await;
    let holders = "
apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: PersistentVolume
  metadata: {name: disk}
  spec: {claimRef: {namespace: default, name: data, uid: lost}, accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /disk}}
- apiVersion: discovery.k8s.io/v1
  kind: EndpointSlice
  metadata: {name: db}
  addressType: IPv4
  endpoints: [{addresses: [10.0.0.1], targetRef: {kind: Pod, name: db, uid: lost}}]
";
    apply_manifest(&admin.client, holders).await;
    prepare(&admin, r#"patch pv disk -p {"spec":{"claimRef":null}}"#).await;
    prepare(&admin, "delete endpointslice db").await;
    let lines = "undo pv/disk --yes \n undo endpointslice/db \n get endpointslice/db -o jsonpath={.endpoints[0].targetRef}";
    expect![[r#"
        $ xctl undo pv/disk --yes
        error: persistentvolumes/disk stays: the object that it referred to is gone, and a reference to that could get it deleted
        [failed]
        $ xctl undo endpointslice/db
        create endpointslice.discovery.k8s.io/db
            ! the earlier Pod db is gone, so its uid does not come back
        endpointslice.discovery.k8s.io/db created
        $ xctl get endpointslice/db -o jsonpath={.endpoints[0].targetRef}
        {"kind":"Pod","name":"db"}
    "#]].assert_eq(&transcript(&admin, lines).await);
}
