//! `drain`: the node is cordoned first.

use expect_test::expect;

use crate::tests::test_cluster::TestCluster;

#[tokio::test]
async fn cordons_and_drains_a_node() {
    let cluster = TestCluster::start().await;
    let lines = "
        drain n1
        uncordon n1
    ";
    expect![[r#"
        $ xctl drain n1
        node/n1 cordoned
        node/n1 drained
        $ xctl uncordon n1
        node/n1 uncordoned
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
}
