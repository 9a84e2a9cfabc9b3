//! Creates the ServiceAccount `default` and the ConfigMap `kube-root-ca.crt` in every namespace.
//! Pods use them to identify themselves and to verify the API server.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::well_known::ROOT_CA_CONFIG_MAP as ROOT_CA;

use crate::controller::{Controller, ObjectKey};
use crate::ensure::{self, object};
use crate::plan::Plan;
use crate::resources::{CONFIG_MAPS, NAMESPACES, SERVICE_ACCOUNTS};
use crate::view::ClusterView;

const ACCOUNT: &str = "default";

/// The ServiceAccount controller.
pub(crate) struct ServiceAccounts;

impl Controller for ServiceAccounts {
    fn name(&self) -> &'static str {
        "serviceaccounts"
    }

    fn keys(&self, _view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let namespace = match (resource, object.name()) {
            (NAMESPACES, name) => name,
            (SERVICE_ACCOUNTS, ACCOUNT) | (CONFIG_MAPS, ROOT_CA) => object.namespace(),
            _ => return Vec::new(),
        };
        vec![ObjectKey::new(NAMESPACES, "", namespace)]
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let name = key.name.as_str();
        if view.get(NAMESPACES, "", name).is_none_or(|namespace| namespace.is_terminating()) {
            return plan;
        }
        let metadata = |object: &str| json!({"namespace": name, "name": object});
        if view.get(SERVICE_ACCOUNTS, name, ACCOUNT).is_none() {
            let account =
                json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata(ACCOUNT)});
            plan.create(object(account));
        }
        let pem = view.settings().ca_pem.as_str();
        if !pem.is_empty() {
            let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata(ROOT_CA), "data": {"ca.crt": pem}});
            ensure::ensure(view, CONFIG_MAPS, object(map), &mut plan);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(NAMESPACES)
    }
}

#[cfg(test)]
mod tests;
