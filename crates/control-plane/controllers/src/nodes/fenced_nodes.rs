//! Frees the names of a StatefulSet's pods on a node that has fenced itself. The node's other pods may still run.
//!
//! The controller also removes the taint `xebec.io/fenced` when the node's heartbeats resume. One key does
//! both, so no deletion of a pod is under way when the node gets its lease back.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::fencing::{FENCED, has_ordinal_identity, is_of_stateful_set};
use xebec_model::object::metadata;
use xebec_model::taint::taints;
use xebec_model::{node, pod, taint_spec};

use crate::controller::{Controller, ObjectKey};
use crate::nodes::node_health;
use crate::plan::Plan;
use crate::pods;
use crate::resources::{NODES, PODS};
use crate::view::ClusterView;

const COMPONENT: &str = "node-fencing";

/// The controller of fenced nodes.
pub(crate) struct FencedNodes;

impl Controller for FencedNodes {
    fn name(&self) -> &'static str {
        "fenced-nodes"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let key = match resource {
            NODES => marked_key(object),
            PODS if is_of_stateful_set(object) => {
                view.get(NODES, "", pod::spec::NODE_NAME.get(object)).as_ref().and_then(marked_key)
            }
            _ => None,
        };
        key.into_iter().collect()
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let Some(node) = view.get(NODES, "", &key.name) else { return plan };
        if node_health::is_heard(view, node.name(), now) {
            plan.update(&node, without_mark(node.clone()));
        } else if node_health::is_fenced(&node) {
            delete_pods(view, &node, now, &mut plan);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.scan(NODES, None).filter_map(|node| marked_key(&node)).collect()
    }
}

fn marked_key(node: &Object) -> Option<ObjectKey> {
    taints(node).iter().any(|taint| taint.key == FENCED).then(|| ObjectKey::from_object(NODES, node))
}

fn without_mark(mut node: Object) -> Object {
    let others = node::spec::TAINTS.get(&node).filter(|taint| taint_spec::KEY.get(taint) != FENCED);
    let others: Vec<_> = others.cloned().collect();
    node::spec::TAINTS.set_or_omit(&mut node, others);
    node
}

fn delete_pods(view: &dyn ClusterView, node: &Object, now: Timestamp, plan: &mut Plan) {
    let mark = node::spec::TAINTS.get(node).find(|taint| taint_spec::KEY.get(taint) == FENCED);
    let fenced_at = mark.and_then(|mark| taint_spec::TIME_ADDED.find(mark));
    for pod in view.pods_on(node.name()) {
        // A replacement that is bound to this node again is kept. Otherwise it would be replaced without end.
        let is_replacement = !pod.is_terminating() && metadata::CREATION_TIMESTAMP.find(&pod) >= fenced_at;
        let has_ended = is_of_stateful_set(&pod) && has_ordinal_identity(&pod);
        if has_ended && !is_replacement && !pods::is_force_deleted(&pod) {
            let message = format!("Node {} has fenced itself, so this pod no longer runs", node.name());
            pods::mark_disrupted(&pod, "DeletionByPodGC", &message, now, plan);
            plan.delete_with_grace(PODS, &pod, Some(0));
            plan.record(COMPONENT, &pod, "NodeFenced", message);
        }
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_apimachinery::time::rfc3339;
    use xebec_json::json;

    use super::*;
    use crate::tests::TestCluster;

    fn put_pod(cluster: &mut TestCluster, name: &str, kind: &str) {
        let owner =
            json!({"apiVersion": "apps/v1", "kind": kind, "name": "x", "uid": "x", "controller": true});
        cluster.put(json!({"apiVersion": "v1", "kind": "Pod",
            "spec": {"nodeName": "n1", "hostname": name, "containers": []},
            "metadata": {"namespace": "default", "name": name, "ownerReferences": [owner]}}));
    }

    #[test]
    fn only_the_pods_of_stateful_sets_go_and_the_mark_ends_with_the_silence() {
        let mut cluster = TestCluster::new();
        cluster.put_node("n1");
        put_pod(&mut cluster, "db-0", "StatefulSet");
        put_pod(&mut cluster, "web", "ReplicaSet");
        put_pod(&mut cluster, "adopted-0", "StatefulSet");
        cluster.edit_unchecked(PODS, "default", "adopted-0", |pod| pod.set(&["spec", "hostname"], "by-hand"));
        cluster.advance(100);
        let mark = json!([{"key": FENCED, "effect": "NoSchedule", "timeAdded": rfc3339(cluster.now)}]);
        cluster.edit(NODES, "", "n1", |node| node.set(&["spec", "taints"], mark));
        assert_eq!(cluster.run_controllers(&[&FencedNodes]), "", "the node is ready");
        cluster.edit_unchecked(NODES, "", "n1", |node| node.set(&["status", "conditions"], json!([])));
        expect![[r#"
            delete Pod db-0 within 0
              Normal Pod/db-0: NodeFenced
        "#]]
        .assert_eq(&cluster.run_controllers(&[&FencedNodes]));
        put_pod(&mut cluster, "db-0", "StatefulSet");
        assert_eq!(cluster.run_controllers(&[&FencedNodes]), "", "the replacement stays");
        cluster.heartbeat_all_except(&[]);
        cluster.run_controllers(&[&FencedNodes]);
        assert_eq!(FencedNodes.initial_keys(&cluster), []);
    }
}
