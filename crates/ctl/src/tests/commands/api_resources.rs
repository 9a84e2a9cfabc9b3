//! `api-resources`: filters and output formats.

use expect_test::expect;

use crate::tests::test_cluster::cluster;
use crate::tests::typed;

#[tokio::test]
async fn lists_resource_kinds() {
    let client = cluster().await;
    let xctl = async |words: &str| typed(client.clone(), words).await;
    let names = xctl("api-resources --api-group=apps -o name").await;
    expect![[r"
        controllerrevisions.apps
        daemonsets.apps
        deployments.apps
        replicasets.apps
        statefulsets.apps
    "]]
    .assert_eq(&names);
    let of_the_cluster = xctl("api-resources --namespaced=false --no-headers").await;
    assert!(of_the_cluster.lines().any(|line| line.starts_with("nodes ")), "{of_the_cluster}");
    assert!(!of_the_cluster.contains("pods") && !of_the_cluster.contains("NAME"), "{of_the_cluster}");
}
