//! ReplicationController: the legacy form of a ReplicaSet, with a plain map as selector. The logic
//! is in [`crate::workloads::replica_set`].

use jiff::Timestamp;
use xebec_apimachinery::object::Object;

use crate::controller::{Controller, ObjectKey};
use crate::plan::Plan;
use crate::resources::{PODS, REPLICATION_CONTROLLERS};
use crate::view::ClusterView;
use crate::workloads::replica_set::{owner_keys, sync};

const COMPONENT: &str = "replication-controller";

/// The ReplicationController controller.
pub(crate) struct ReplicationController;

impl Controller for ReplicationController {
    fn name(&self) -> &'static str {
        "replicationcontroller"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            REPLICATION_CONTROLLERS => vec![ObjectKey::from_object(REPLICATION_CONTROLLERS, object)],
            PODS => owner_keys(view, object, "ReplicationController", REPLICATION_CONTROLLERS),
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        if let Some(controller) = view.get(REPLICATION_CONTROLLERS, &key.namespace, &key.name) {
            sync(view, key, &controller, COMPONENT, now, &mut plan);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(REPLICATION_CONTROLLERS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::TestCluster;
    use expect_test::expect;
    use xebec_json::json;

    #[test]
    fn pods_are_selected_by_labels() {
        let mut cluster = TestCluster::new();
        cluster.put_node("n1");
        cluster.put(json!({"apiVersion": "v1", "kind": "Pod", "spec": {"containers": []},
            "metadata": {"namespace": "default", "name": "stray", "labels": {"app": "web"}}}));
        cluster.put(json!({
            "apiVersion": "v1", "kind": "ReplicationController", "metadata": {"namespace": "default", "name": "web"},
            "spec": {"replicas": 2, "selector": {"app": "web"},
                "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"image": "web"}]}}},
        }));
        cluster.reconcile_until_stable(&[&ReplicationController]);
        expect![[r#"
            stray on n1 ready
            web- on n1 ready
        "#]]
        .assert_eq(&cluster.pods());
        expect![[r#"
            {
              "availableReplicas": 2,
              "fullyLabeledReplicas": 2,
              "observedGeneration": 1,
              "readyReplicas": 2,
              "replicas": 2
            }
        "#]]
        .assert_eq(&cluster.status(REPLICATION_CONTROLLERS, "default", "web"));
        cluster
            .edit(REPLICATION_CONTROLLERS, "default", "web", |object| object.set(&["spec", "replicas"], 0));
        cluster.reconcile_until_stable(&[&ReplicationController]);
        assert_eq!(cluster.pods(), "");
    }
}
