//! Tests for aggregated ClusterRoles.

use xebec_json::{Value, json};

use super::*;
use crate::tests::TestCluster;

fn role(name: &str, label: &str, selects: &str, verbs: &[&str]) -> Value {
    let rules: Value = verbs.iter().map(|verb| json!({"verbs": [verb], "nonResourceURLs": ["/"]})).collect();
    json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "rules": rules,
        "metadata": {"name": name, "labels": {"part-of": label}},
        "aggregationRule": {"clusterRoleSelectors": [{"matchLabels": {"part-of": selects}}]}})
}

#[test]
fn rules_pass_through_a_cycle_and_leave_with_their_source() {
    let mut cluster = TestCluster::new();
    cluster.put(role("a", "b", "a", &[]));
    cluster.put(role("b", "a", "b", &[]));
    cluster.put(role("own", "nothing", "a", &["put"]));
    cluster.put(role("source", "b", "source", &["get"]));
    let first_verbs = |cluster: &mut TestCluster| {
        cluster.run_controllers(&[&RoleAggregation]);
        let roles = cluster.list(CLUSTER_ROLES, None).into_iter();
        roles.map(|role| role.into_value()["rules"][0]["verbs"][0].clone()).collect::<Value>()
    };
    assert_eq!(first_verbs(&mut cluster), json!(["get", "get", "put", "get"]));
    cluster.delete(CLUSTER_ROLES, "", "source", None);
    assert_eq!(first_verbs(&mut cluster), json!([null, null, "put"]));
}
