//! Tests for the status of FlowSchemas.

use xebec_json::json;
use xebec_model::condition;

use super::*;
use crate::tests::TestCluster;

#[test]
fn schema_dangles_until_its_level_exists() {
    let mut cluster = TestCluster::new();
    for (kind, spec, dangling) in [
        ("FlowSchema", json!({"priorityLevelConfiguration": {"name": "exempt"}}), "True"),
        ("PriorityLevelConfiguration", json!({"type": "Exempt"}), "False"),
    ] {
        cluster.put(json!({"apiVersion": "flowcontrol.apiserver.k8s.io/v1", "kind": kind,
            "metadata": {"name": "exempt"}, "spec": spec}));
        cluster.run_controllers(&[&FlowSchemaStatus]);
        let schema = cluster.get(SCHEMAS, "", "exempt").expect("the schema exists");
        assert_eq!(condition::STATUS.text(condition::get(&schema, "Dangling")), dangling);
    }
}
