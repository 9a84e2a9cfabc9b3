//! `diff`: it reports only what `apply` would change.

use crate::tests::test_cluster::TestCluster;

#[tokio::test]
async fn compares_the_string_data_of_a_secret_with_its_stored_data() {
    let cluster = TestCluster::start().await;
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: first}}";
    cluster.write("secret.yaml", secret);
    assert_eq!(cluster.xctl("apply -f DIR/secret.yaml").await, "secret/db created\n");
    assert_eq!(cluster.xctl("diff -f DIR/secret.yaml").await, "");

    cluster.write("secret.yaml", &secret.replace("first", "second"));
    let output = cluster.xctl("diff -f DIR/secret.yaml").await;
    assert!(output.contains("*** (after)") && !output.contains("second"), "{output}");
}

#[tokio::test]
async fn prints_a_new_object_as_a_unified_diff() {
    let cluster = TestCluster::start().await;
    cluster.write("map.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: web}}");
    expect_test::expect![[r#"
        diff -u -N LIVE/configmap.default.web MERGED/configmap.default.web
        --- LIVE/configmap.default.web
        +++ MERGED/configmap.default.web
        @@ -0,0 +1,5 @@
        +apiVersion: v1
        +kind: ConfigMap
        +metadata:
        +  name: web
        +  namespace: default
        [failed]
    "#]]
    .assert_eq(&cluster.xctl("diff -f DIR/map.yaml").await);
}
