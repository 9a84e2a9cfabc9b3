//! `label`: setting, replacing and removing values, and `annotate`.

use expect_test::expect;
use xebec_client::fake::FakeMaster;
use xebec_json::json;

use crate::tests::check;
use crate::tests::test_cluster::TestCluster;

#[tokio::test]
async fn sets_replaces_and_removes_values() {
    let cluster = TestCluster::start().await;
    let lines = r#"
        label node n1 tier=front
        label node n1 tier=front
        label node n1 tier=back
        label node n1 tier=back --overwrite
        get nodes -l tier=back -o name
        label node n1 tier-
        get nodes -l tier -o name
        annotate cm paint note=bright
        annotate cm/paint note=dark
        annotate cm paint note=dark --overwrite
        get cm paint -o jsonpath={.metadata.annotations.note}{"\n"}
        annotate cm paint note-
    "#;
    expect![[r#"
        $ xctl label node n1 tier=front
        node/n1 labeled
        $ xctl label node n1 tier=front
        node/n1 not labeled
        $ xctl label node n1 tier=back
        error: node/n1 already has tier: use --overwrite to replace its value
        [failed]
        $ xctl label node n1 tier=back --overwrite
        node/n1 labeled
        $ xctl get nodes -l tier=back -o name
        node/n1
        $ xctl label node n1 tier-
        node/n1 unlabeled
        $ xctl get nodes -l tier -o name
        $ xctl annotate cm paint note=bright
        configmap/paint annotated
        $ xctl annotate cm/paint note=dark
        error: configmap/paint already has note: use --overwrite to replace its value
        [failed]
        $ xctl annotate cm paint note=dark --overwrite
        configmap/paint annotated
        $ xctl get cm paint -o jsonpath={.metadata.annotations.note}{"\n"}
        dark
        $ xctl annotate cm paint note-
        configmap/paint annotated
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
}

#[tokio::test]
async fn creates_labels_and_lists_objects() {
    let fake = FakeMaster::start().await;
    check(
        &fake,
        "create configmap settings --from-literal a=1 --from-literal b=x=y",
        expect![[r"
            configmap/settings created
        "]],
    )
    .await;
    check(
        &fake,
        "label cm settings tier=front",
        expect![[r"
        configmap/settings labeled
    "]],
    )
    .await;
    check(
        &fake,
        "label cm settings tier=back",
        expect![[r#"
            error: configmap/settings already has tier: use --overwrite to replace its value
            [failed]
        "#]],
    )
    .await;
    check(
        &fake,
        "annotate cm/settings note=x",
        expect![[r"
        configmap/settings annotated
    "]],
    )
    .await;
    check(
        &fake,
        "get cm,secrets -l tier=front -o name",
        expect![[r"
        configmap/settings
    "]],
    )
    .await;
    let created = fake.store.get("configmaps", "default", "settings").expect("creation succeeds");
    assert_eq!(created.get(&["data"]), Some(&json!({"a": "1", "b": "x=y"})));
}
