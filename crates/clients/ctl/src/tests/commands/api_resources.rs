//! `api-resources`: filters and output formats.

use expect_test::expect;

use crate::tests::run_xctl;
use crate::tests::test_cluster::start_api_server;

#[tokio::test]
async fn lists_resource_kinds() {
    let client = start_api_server().await;
    let xctl = async |words: &str| run_xctl(client.clone(), words).await;
    let names = xctl("api-resources --api-group=apps -o name").await;
    expect![[r"
        controllerrevisions.apps
        daemonsets.apps
        deployments.apps
        replicasets.apps
        statefulsets.apps
    "]]
    .assert_eq(&names);
    let cluster_scoped = xctl("api-resources --namespaced=false --no-headers").await;
    assert!(cluster_scoped.lines().any(|line| line.starts_with("nodes ")), "{cluster_scoped}");
    assert!(!cluster_scoped.contains("pods") && !cluster_scoped.contains("NAME"), "{cluster_scoped}");
}
