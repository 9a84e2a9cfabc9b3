//! `api-versions`: a sorted list without duplicates.

use crate::tests::run_xctl;
use crate::tests::test_cluster::start_api_server;

#[tokio::test]
async fn lists_each_api_version_once() {
    let versions = run_xctl(start_api_server().await, "api-versions").await;
    let lines: Vec<&str> = versions.lines().collect();
    assert!(lines.is_sorted() && !lines.windows(2).any(|pair| pair[0] == pair[1]), "{versions}");
    for expected in
        ["v1", "apps/v1", "networking.k8s.io/v1", "rbac.authorization.k8s.io/v1", "autoscaling/v2"]
    {
        assert!(lines.contains(&expected), "{expected} is not in\n{versions}");
    }
}
