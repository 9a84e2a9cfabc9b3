//! `scale`: the replica count and its precondition.

use expect_test::expect;

use crate::tests::test_cluster::TestCluster;

#[tokio::test]
async fn scales_unless_the_precondition_fails() {
    let cluster = TestCluster::start().await;
    let lines = r#"
        scale deployment web --replicas 3
        scale deploy/web --replicas 1 --current-replicas 2
        get deploy web -o jsonpath={.spec.replicas}{"\n"}
    "#;
    expect![[r#"
        $ xctl scale deployment web --replicas 3
        deployment.apps/web scaled
        $ xctl scale deploy/web --replicas 1 --current-replicas 2
        error: deployment.apps/web has 3 replicas, not 2
        [failed]
        $ xctl get deploy web -o jsonpath={.spec.replicas}{"\n"}
        3
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
}
