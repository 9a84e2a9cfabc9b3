//! `patch`: every patch type, by name and by manifest.

use expect_test::expect;

use crate::tests::run_xctl;
use crate::tests::test_cluster::{FINALIZER_MANIFEST, TestCluster, apply_manifest, start_api_server};

#[tokio::test]
async fn applies_every_patch_type() {
    let cluster = TestCluster::start().await;
    let lines = r#"
        patch cm paint --type merge -p {"data":{"color":"blue"}}
        patch cm paint --type merge -p {"data":{"color":"blue"}}
        patch deploy web -p {"spec":{"template":{"spec":{"containers":[{"name":"log","image":"example.com/log:1"}]}}}}
        get deploy web -o jsonpath={.spec.template.spec.containers[*].image}{"\n"}
        patch cm paint --type json -p [{"op":"remove","path":"/data/color"}]
        patch cm paint --type json -p {}
    "#;
    expect![[r#"
        $ xctl patch cm paint --type merge -p {"data":{"color":"blue"}}
        configmap/paint patched
        $ xctl patch cm paint --type merge -p {"data":{"color":"blue"}}
        configmap/paint patched (no change)
        $ xctl patch deploy web -p {"spec":{"template":{"spec":{"containers":[{"name":"log","image":"example.com/log:1"}]}}}}
        deployment.apps/web patched
        $ xctl get deploy web -o jsonpath={.spec.template.spec.containers[*].image}{"\n"}
        example.com/log:1 example.com/web:1
        $ xctl patch cm paint --type json -p [{"op":"remove","path":"/data/color"}]
        configmap/paint patched
        $ xctl patch cm paint --type json -p {}
        error: a JSON patch must be a list of operations: [{"op": …, "path": …, "value": …}]
        [failed]
    "#]]
.assert_eq(&cluster.transcript(lines).await);
}

#[tokio::test]
async fn patches_the_objects_of_a_manifest() {
    let cluster = TestCluster::start().await;
    cluster.write(
        "paint.yaml",
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: paint}\ndata: {shape: round}\n",
    );
    let lines = r#"
        patch -f DIR/paint.yaml --type merge -p {"data":{"shape":"flat"}} -o name
        apply -f DIR/paint.yaml -o name
        get cm paint -o jsonpath={.data.shape}{"\n"}
        patch cm -p {"data":{}}
    "#;
    expect![[r#"
        $ xctl patch -f DIR/paint.yaml --type merge -p {"data":{"shape":"flat"}} -o name
        configmap/paint
        $ xctl apply -f DIR/paint.yaml -o name
        configmap/paint
        $ xctl get cm paint -o jsonpath={.data.shape}{"\n"}
        round
        $ xctl patch cm -p {"data":{}}
        error: missing configmap name: expected configmap NAME
        [failed]
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
}

#[tokio::test]
async fn removing_the_last_finalizer_is_a_change() {
    let client = start_api_server().await;
    apply_manifest(&client, FINALIZER_MANIFEST).await;
    let xctl = async |words: &str| run_xctl(client.clone(), words).await;
    assert_eq!(xctl("delete cm ledger --wait=false").await, "configmap/ledger deleted\n");
    let patch = "patch cm ledger --type merge -p {\"metadata\":{\"finalizers\":null}}";
    assert_eq!(xctl(patch).await, "configmap/ledger patched\n");
    let gone = xctl("get cm ledger").await;
    assert!(gone.starts_with("error: configmaps \"ledger\" not found"), "{gone}");
}
