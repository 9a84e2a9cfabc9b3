//! `cordon`: nodes by name and by label, and `uncordon`.

use expect_test::expect;

use crate::tests::test_cluster::TestCluster;

#[tokio::test]
async fn selects_nodes_by_label_or_name() {
    let cluster = TestCluster::start().await;
    let lines = "
        label node n1 tier=front
        cordon -l tier=front --dry-run=client
        cordon -l tier=front
        uncordon nodes/n1
        cordon pod/n1
        cordon -l tier=none
        drain -l tier=front --dry-run=client
    ";
    expect![[r#"
        $ xctl label node n1 tier=front
        node/n1 labeled
        $ xctl cordon -l tier=front --dry-run=client
        node/n1 cordoned (dry run)
        $ xctl cordon -l tier=front
        node/n1 cordoned
        $ xctl uncordon nodes/n1
        node/n1 uncordoned
        $ xctl cordon pod/n1
        error: "pod/n1" is not a node: expected NAME or node/NAME
        [failed]
        $ xctl cordon -l tier=none
        error: no node has these labels: `xctl get nodes --show-labels` lists the existing labels
        [failed]
        $ xctl drain -l tier=front --dry-run=client
        node/n1 cordoned (dry run)
        node/n1 drained (dry run)
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
}

#[tokio::test]
async fn cordons_and_uncordons_a_node() {
    let cluster = TestCluster::start().await;
    let lines = r#"
        cordon n1
        cordon node/n1
        get node n1 -o jsonpath={.spec.unschedulable}{"\n"}
        uncordon n1
        uncordon n1
        get node n1 -o jsonpath={.spec.unschedulable}{"\n"}
        cordon n2
    "#;
    expect![[r#"
        $ xctl cordon n1
        node/n1 cordoned
        $ xctl cordon node/n1
        node/n1 already cordoned
        $ xctl get node n1 -o jsonpath={.spec.unschedulable}{"\n"}
        true
        $ xctl uncordon n1
        node/n1 uncordoned
        $ xctl uncordon n1
        node/n1 already uncordoned
        $ xctl get node n1 -o jsonpath={.spec.unschedulable}{"\n"}

        $ xctl cordon n2
        error: nodes "n2" not found; `xctl get nodes` lists the existing ones
        [failed]
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
}
