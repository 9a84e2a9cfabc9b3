//! `wait`: conditions and timeouts.

use expect_test::expect;

use crate::tests::test_cluster::TestCluster;

#[tokio::test]
async fn wait_ends_when_the_condition_is_met() {
    let cluster = TestCluster::start().await;
    let lines = r#"
        wait deploy/web --for jsonpath={.spec.replicas}=2
        wait cm/paint --for create
        wait cm/none --for delete
        wait deploy/web --for condition=Available --timeout 0
        wait cm/none --for condition=Ready
        wait cm/paint --for create --timeout=-1s
    "#;
    expect![[r#"
        $ xctl wait deploy/web --for jsonpath={.spec.replicas}=2
        deployment.apps/web condition met
        $ xctl wait cm/paint --for create
        configmap/paint condition met
        $ xctl wait cm/none --for delete
        configmap/none condition met
        $ xctl wait deploy/web --for condition=Available --timeout 0
        error: timed out waiting for the condition on deployments/web
        [failed]
        $ xctl wait cm/none --for condition=Ready
        error: configmaps "none" not found; `xctl get configmaps` lists the existing ones
        [failed]
        $ xctl wait cm/paint --for create --timeout=-1s
        configmap/paint condition met
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
    let (waited, deleted) = tokio::join!(
        cluster.xctl("wait cm/paint --for delete --timeout 20s"),
        cluster.xctl("delete cm paint")
    );
    assert_eq!(
        (waited.as_str(), deleted.as_str()),
        ("configmap/paint condition met\n", "configmap/paint deleted\n")
    );
}

#[tokio::test]
async fn a_selector_without_a_match_is_deleted_and_not_yet_created() {
    let cluster = TestCluster::start().await;
    let lines = r#"
        wait cm -l app=late --for delete
        wait cm -l app=late --for create --timeout 0
        wait cm -l app=late --for condition=Ready
    "#;
    expect![[r#"
        $ xctl wait cm -l app=late --for delete
        $ xctl wait cm -l app=late --for create --timeout 0
        error: timed out waiting for a matching resource
        [failed]
        $ xctl wait cm -l app=late --for condition=Ready
        error: no matching resources found
        [failed]
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
    let (waited, labeled) = tokio::join!(
        cluster.xctl("wait cm -l app=late --for create --timeout 20s"),
        cluster.xctl("label cm paint app=late")
    );
    assert_eq!(
        (waited.as_str(), labeled.as_str()),
        ("configmap/paint condition met\n", "configmap/paint labeled\n")
    );
}

#[tokio::test]
async fn a_timeout_of_zero_checks_every_object_once() {
    let cluster = TestCluster::start().await;
    assert_eq!(
        cluster.xctl("wait -f DIR/web.yaml --for create --timeout 0").await,
        "deployment.apps/web condition met\nconfigmap/paint condition met\nnode/n1 condition met\n"
    );
}
