//! Keeps a NetworkPolicy in each namespace with the label `xebec.io/isolated=true`, which admits only the namespace's
//! own pods and the ingress. Further policies of the namespace admit more, as always.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::built_in_ingress::{SERVICE_NAME, SERVICE_NAMESPACE};

use crate::controller::{Controller, ObjectKey};
use crate::ensure::{self, object};
use crate::plan::Plan;
use crate::resources::{NAMESPACES, NETWORK_POLICIES};
use crate::view::ClusterView;

/// On the namespace it asks for the policy. On the policy it says that this controller has made it.
const ISOLATED: (&str, &str) = ("xebec.io/isolated", "true");
const POLICY: &str = "xebec-isolated";

pub(crate) struct NamespaceIsolation;

impl Controller for NamespaceIsolation {
    fn name(&self) -> &'static str {
        "namespace-isolation"
    }

    fn keys(&self, _view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let namespace = match (resource, object.name()) {
            (NAMESPACES, name) => name,
            (NETWORK_POLICIES, POLICY) => object.namespace(),
            _ => return Vec::new(),
        };
        vec![ObjectKey::new(NAMESPACES, "", namespace)]
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let Some(namespace) = view.get(NAMESPACES, "", &key.name).filter(|it| !it.is_terminating()) else {
            return plan;
        };
        if has_label(&namespace) {
            ensure::ensure(view, NETWORK_POLICIES, policy(&key.name), &mut plan);
        } else if let Some(policy) = view.get(NETWORK_POLICIES, &key.name, POLICY)
            && has_label(&policy)
            && !policy.is_terminating()
        {
            plan.delete(NETWORK_POLICIES, &policy);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(NAMESPACES)
    }
}

fn has_label(object: &Object) -> bool {
    object.labels().any(|label| label == ISOLATED)
}

fn policy(namespace: &str) -> Object {
    let (key, value) = ISOLATED;
    let labels = json!({key: value});
    // Unchecked keys: labels.
    let in_system = json!({"kubernetes.io/metadata.name": SERVICE_NAMESPACE});
    // Unchecked keys: labels.
    let of_ingress = json!({"k8s-app": SERVICE_NAME});
    let ingress =
        json!({"namespaceSelector": {"matchLabels": in_system}, "podSelector": {"matchLabels": of_ingress}});
    object(json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
        "metadata": {"namespace": namespace, "name": POLICY, "labels": labels},
        "spec": {"podSelector": {}, "policyTypes": ["Ingress"], "ingress": [{"from": [{"podSelector": {}}, ingress]}]},
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::TestCluster;

    #[test]
    fn the_policy_comes_and_goes_with_the_label() {
        let mut cluster = TestCluster::new();
        let run = |cluster: &mut TestCluster| cluster.run_controllers(&[&NamespaceIsolation]);
        let set_label = |cluster: &mut TestCluster, value: &str| {
            cluster.edit(NAMESPACES, "", "shop", |it| {
                it.set(&["metadata", "labels", "xebec.io/isolated"], value)
            });
        };
        cluster.put(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}));
        assert_eq!(run(&mut cluster), "");
        set_label(&mut cluster, "true");
        assert_eq!(run(&mut cluster), "create NetworkPolicy xebec-isolated\n");
        cluster
            .edit(NETWORK_POLICIES, "shop", POLICY, |policy| policy.set(&["spec", "ingress"], json!([{}])));
        assert_eq!(run(&mut cluster), "update NetworkPolicy xebec-isolated\n");
        set_label(&mut cluster, "false");
        run(&mut cluster);
        assert_eq!(cluster.list(NETWORK_POLICIES, Some("shop")).len(), 0);

        cluster.put(json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
            "metadata": {"namespace": "shop", "name": POLICY}}));
        assert_eq!(run(&mut cluster), "", "a user's policy of that name stays");
    }
}
