//! Updates the usage in the status of ResourceQuotas. The status is informational: the API server
//! counts again whenever an object is created or changed.

use std::sync::Arc;

use jiff::Timestamp;
use xebec_admission::quota::{self, CountedObjects, ObjectUsage, QuotaMeter};
use xebec_apimachinery::object::Object;
use xebec_kinds::resource::Resource;

use crate::controller::{Controller, ObjectKey};
use crate::object_update::ObjectUpdate;
use crate::plan::Plan;
use crate::resources::DEVICE_CLASSES;
use crate::view::ClusterView;

const QUOTAS: &str = "resourcequotas";

/// The ResourceQuota controller.
pub(crate) struct ResourceQuota;

impl Controller for ResourceQuota {
    fn name(&self) -> &'static str {
        "resourcequota"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        if resource == DEVICE_CLASSES {
            return view.object_keys(QUOTAS);
        }
        let kinds = view.kinds();
        let Some(row) = kinds.by_storage_name(resource).filter(|row| row.namespaced) else {
            return Vec::new();
        };
        let mut quotas = view.list(QUOTAS, Some(object.namespace()));
        quotas.retain(|quota| quota::counts_kind(quota, row));
        if !quotas.is_empty() {
            let update = ObjectUpdate::read(view, resource, object);
            quotas.retain(|quota| {
                let meter = QuotaMeter::new(quota, view.scan(DEVICE_CLASSES, None));
                update.changes(|object| meter.measure(row, object))
            });
        }
        let own = (resource == QUOTAS).then(|| ObjectKey::from_object(QUOTAS, object));
        quotas.iter().map(|quota| ObjectKey::from_object(QUOTAS, quota)).chain(own).collect()
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        if let Some(old) = view.get(QUOTAS, &key.namespace, &key.name) {
            let meter = QuotaMeter::new(&old, view.scan(DEVICE_CLASSES, None));
            let used = meter.count_usage(&view.kinds(), &ViewedNamespace { view, name: &key.namespace });
            let mut updated = old.clone();
            quota::set_used(&mut updated, &used);
            plan.update_status(&old, updated);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(QUOTAS)
    }
}

struct ViewedNamespace<'a> {
    view: &'a dyn ClusterView,
    name: &'a str,
}

impl CountedObjects for ViewedNamespace<'_> {
    fn count(&self, row: &Resource) -> usize {
        self.view.count_in_namespace(row.storage_name(), self.name)
    }

    fn measure(&self, row: &Resource, meter: &QuotaMeter<'_>) -> Vec<Arc<ObjectUsage>> {
        let resource = row.storage_name();
        self.view.scan(resource, Some(self.name)).map(|object| meter.measure(row, &object).into()).collect()
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::json;

    use super::*;
    use crate::resources::PODS;
    use crate::tests::TestCluster;

    #[test]
    fn status_follows_the_usage() {
        let mut cluster = TestCluster::new();
        cluster.put(json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"namespace": "default", "name": "q"},
            "spec": {"hard": {"pods": "2", "requests.cpu": "1"}}}));
        let resources = json!({"requests": {"cpu": "250m"}});
        let pod = cluster.put(json!({"apiVersion": "v1", "kind": "Pod",
            "metadata": {"namespace": "default", "name": "a"},
            "spec": {"containers": [{"name": "a", "resources": resources}]}}));
        assert_eq!(ResourceQuota.keys(&cluster, PODS, &pod), [ObjectKey::new(QUOTAS, "default", "q")]);
        assert_eq!(ResourceQuota.keys(&cluster, "secrets", &pod), []);
        cluster.reconcile_until_stable(&[&ResourceQuota]);
        expect![[r#"
            {
              "hard": {
                "pods": "2",
                "requests.cpu": "1"
              },
              "used": {
                "pods": "1",
                "requests.cpu": "250m"
              }
            }
        "#]]
        .assert_eq(&cluster.status(QUOTAS, "default", "q"));
        cluster.edit_unchecked(PODS, "default", "a", |pod| pod.set(&["status", "phase"], "Succeeded"));
        expect![[r#"
            status ResourceQuota q
        "#]]
        .assert_eq(&cluster.run_controllers(&[&ResourceQuota]));
    }
}
