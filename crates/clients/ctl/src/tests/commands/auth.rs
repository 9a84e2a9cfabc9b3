//! `auth`: the current user and permissions.

use expect_test::expect;

use crate::tests::test_cluster::TestCluster;

#[tokio::test]
async fn auth_shows_the_user_and_permissions() {
    let cluster = TestCluster::start().await;
    let lines = "
        auth can-i delete pods
        auth can-i get pods/web --subresource log
        auth can-i * *
        auth can-i get /metrics
        create role reader --verb=list --resource=pods
        create rolebinding readers --role=reader --serviceaccount=default:web
        auth can-i list pods --as=system:serviceaccount:default:web
        auth can-i delete pods --as=system:serviceaccount:default:web
        auth can-i list pods --as=jane --as-group=system:masters
        auth whoami
    ";
    expect![[r#"
        $ xctl auth can-i delete pods
        yes
        $ xctl auth can-i get pods/web --subresource log
        yes
        $ xctl auth can-i * *
        yes
        $ xctl auth can-i get /metrics
        yes
        $ xctl create role reader --verb=list --resource=pods
        role.rbac.authorization.k8s.io/reader created
        $ xctl create rolebinding readers --role=reader --serviceaccount=default:web
        rolebinding.rbac.authorization.k8s.io/readers created
        $ xctl auth can-i list pods --as=system:serviceaccount:default:web
        yes
        $ xctl auth can-i delete pods --as=system:serviceaccount:default:web
        no
        [failed]
        $ xctl auth can-i list pods --as=jane --as-group=system:masters
        yes
        $ xctl auth whoami
        ATTRIBUTE   VALUE
        Username    xebec-admin
        Groups      [system:masters system:authenticated]
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
}

#[tokio::test]
async fn auth_can_i_lists_all_permissions() {
    let cluster = TestCluster::start().await;
    let listed = cluster.xctl("auth can-i --list").await;
    let mut lines = listed.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
    assert_eq!(lines.next().as_deref(), Some("Resources Non-Resource URLs Resource Names Verbs"));
    assert!(lines.any(|line| line == "*.* [] [] [*]"), "{listed}");
}
