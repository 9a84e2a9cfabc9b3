//! Who gets the data of a deleted claim. No node answers here.

use super::*;

const TEAM: &str = "
    create namespace team
    create role owner --verb get,create,patch --resource persistentvolumeclaims -n team
    create rolebinding owner --role owner --user bob -n team";

/// Creates and deletes a bound claim on the node `n1`. Returns its uid.
async fn delete_bound_claim(admin: &TestCluster) -> String {
    create_claim(admin).await;
    let uid = admin.xctl("get pvc/data -n team -o jsonpath={.metadata.uid}").await.trim().to_owned();
    let bound = json!({"metadata": {"finalizers": null}, "spec": {"volumeName": format!("pvc-{uid}")}});
    prepare(admin, &format!("patch pvc/data -n team -p {bound} \n delete pvc/data -n team --wait=false"))
        .await;
    uid
}

async fn create_claim(admin: &TestCluster) {
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "metadata": {"name": "data", "namespace": "team", "annotations": {"volume.kubernetes.io/selected-node": "n1"}},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}});
    apply_manifest(&admin.client, &claim.to_string()).await;
}

#[tokio::test]
async fn a_tenant_waits_for_a_silent_node_but_not_for_a_deleted_one() {
    let (fixture, admin) = start().await;
    prepare(&admin, TEAM).await;
    let uid = delete_bound_claim(&admin).await;
    let bob = user(&fixture, "bob", "users").await;
    let plan = bob.xctl("undo pvc/data -n team --dry-run=client").await;
    assert!(plan.contains("its data does not come back"), "{plan}");

    apply_manifest(&admin.client, "{apiVersion: v1, kind: Node, metadata: {name: n1}}").await;
    expect![[r#"
        $ xctl undo pvc/data -n team
        create persistentvolumeclaim/data
            ! node n1 does not answer: its data comes back if that has kept it, and its pods wait until then
        persistentvolumeclaim/data created
    "#]]
    .assert_eq(&transcript(&bob, "undo pvc/data -n team").await);
    let annotations = bob.xctl("get pvc/data -n team -o jsonpath={.metadata.annotations}").await;
    assert!(annotations.contains(&format!(r#""xebec.io/earlier-claim":"{uid}""#)), "{annotations}");
}

#[tokio::test]
async fn the_next_tenant_of_a_namespace_cannot_name_an_earlier_claim() {
    let (fixture, admin) = start().await;
    prepare(&admin, "create namespace team").await;
    let uid = delete_bound_claim(&admin).await;
    let operations = vec![Operation::Delete(Key::new("namespaces", "", "team"))];
    fixture.store.propose_elsewhere(&Transaction { operations, ..Transaction::default() });
    prepare(&admin, TEAM).await;
    create_claim(&admin).await;

    let annotate = format!("annotate pvc/data -n team xebec.io/earlier-claim={uid}");
    let refusal = user(&fixture, "bob", "users").await.transcript(&annotate).await;
    assert!(refusal.contains("names no claim in the history of this namespace"), "{refusal}");
    let target = Target::new("", "", "persistentvolumeclaims", "team", "data", "").expect("a target");
    let patch = Patch::Merge(json!({"metadata": {"annotations": {"xebec.io/earlier-claim": uid}}}));
    let by_controller =
        fixture.server.patch(&RequestContext::system("stateful-set", 1), &target, &patch).await;
    assert!(by_controller.expect_err("refused").message.contains("names no claim"));
    prepare(&admin, &annotate).await;
}
