//! `taint`: setting, replacing and removing taints.

use expect_test::expect;

use crate::tests::test_cluster::TestCluster;

#[tokio::test]
async fn sets_replaces_and_removes_a_taint() {
    let cluster = TestCluster::start().await;
    let lines = r#"
        taint nodes n1 role=db:NoSchedule
        taint nodes n1 role=web:NoSchedule
        taint nodes n1 role=web:NoSchedule --overwrite
        get node n1 -o jsonpath={.spec.taints}{"\n"}
        taint nodes n1 role-
    "#;
    expect![[r#"
        $ xctl taint nodes n1 role=db:NoSchedule
        node/n1 tainted
        $ xctl taint nodes n1 role=web:NoSchedule
        error: node n1 already has role taint(s) with same effect(s) and --overwrite is false
        [failed]
        $ xctl taint nodes n1 role=web:NoSchedule --overwrite
        node/n1 tainted
        $ xctl get node n1 -o jsonpath={.spec.taints}{"\n"}
        [{"effect":"NoSchedule","key":"role","value":"web"}]
        $ xctl taint nodes n1 role-
        node/n1 untainted
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
}
