//! `replace`: the manifest replaces the whole object.

use expect_test::expect;

use crate::tests::test_cluster::TestCluster;

#[tokio::test]
async fn replaces_the_whole_object() {
    let cluster = TestCluster::start().await;
    cluster.write(
        "paint.yaml",
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: paint}\ndata: {shape: round}\n",
    );
    let lines = r#"
        replace -f DIR/paint.yaml
        get cm paint -o jsonpath={.data}{"\n"}
    "#;
    expect![[r#"
        $ xctl replace -f DIR/paint.yaml
        configmap/paint replaced
        $ xctl get cm paint -o jsonpath={.data}{"\n"}
        {"shape":"round"}
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
}
