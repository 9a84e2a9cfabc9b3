//! Updates the status of PodDisruptionBudgets, which shows how many pods may be evicted. The status
//! is informational: the API server counts again for each eviction.

use jiff::Timestamp;
use xebec_admission::disruption;
use xebec_apimachinery::object::Object;
use xebec_model::ConditionStatus::{False, True};
use xebec_model::{LabelSelectorSpec, pod_disruption_budget as pdb};

use crate::conditions::{self, NewCondition};
use crate::controller::{Controller, ObjectKey};
use crate::object_link::{ObjectLink, candidate_selectors};
use crate::object_update::ObjectUpdate;
use crate::plan::Plan;
use crate::resources::{
    DEPLOYMENTS, DISRUPTION_BUDGETS, PODS, REPLICA_SETS, REPLICATION_CONTROLLERS, STATEFUL_SETS,
};
use crate::view::ClusterView;
use crate::workloads;

/// The PodDisruptionBudget controller.
pub(crate) struct DisruptionBudget;

impl Controller for DisruptionBudget {
    fn name(&self) -> &'static str {
        "disruption"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            DISRUPTION_BUDGETS => vec![ObjectKey::from_object(DISRUPTION_BUDGETS, object)],
            PODS | DEPLOYMENTS | REPLICA_SETS | REPLICATION_CONTROLLERS | STATEFUL_SETS => {
                let budgets = affected_budgets(view, resource, object);
                budgets.iter().map(|budget| ObjectKey::from_object(DISRUPTION_BUDGETS, budget)).collect()
            }
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        if let Some(budget) = view.get(DISRUPTION_BUDGETS, &key.namespace, &key.name) {
            plan.update_status(&budget, with_current_status(view, &budget, now));
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(DISRUPTION_BUDGETS)
    }
}

/// The budgets whose counts may depend on the change of a pod or workload.
fn affected_budgets(view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<Object> {
    let all = ObjectLink::BudgetsOfNamespace(object.namespace().into());
    if view.count_related(&all) == 0 {
        return Vec::new();
    }
    if resource != PODS {
        let scale = |it: &Object| (workloads::replicas(it), it.controller_uid().map(str::to_owned));
        let is_scaled = ObjectUpdate::read(view, resource, object).changes(scale);
        return if is_scaled { view.related(&all) } else { Vec::new() };
    }
    // The change may have removed labels that a budget selects.
    let previous = view.previous(PODS, object.namespace(), object.name());
    let covering = |pod: &Object| {
        let mut budgets = candidate_selectors(view, DISRUPTION_BUDGETS, pod);
        budgets.retain(|budget| disruption::covers(budget, pod));
        budgets
    };
    previous.iter().chain([object]).flat_map(covering).collect()
}

/// The budget with an up-to-date status.
fn with_current_status(view: &dyn ClusterView, budget: &Object, now: Timestamp) -> Object {
    let selector = pdb::spec::SELECTOR.find(budget).map(LabelSelectorSpec::parse);
    let selected = selector.iter().flat_map(|selector| view.selected_pods(budget.namespace(), selector));
    let pods: Vec<_> = selected.filter(|pod| disruption::covers(budget, pod)).collect();
    let find = |resource: &str, name: &str| view.get(resource, budget.namespace(), name);
    let counts = disruption::compute_status(budget, &pods, find);
    let (status, reason, message) = match &counts {
        Ok(counts) if counts.allowed() > 0 => (True, "SufficientPods", String::new()),
        Ok(_) => (False, "InsufficientPods", String::new()),
        Err(error) => (False, "SyncFailed", error.clone()),
    };
    let mut updated = budget.clone();
    counts.unwrap_or_default().write_to(&mut updated);
    conditions::set(&mut updated, &NewCondition { kind: "DisruptionAllowed", status, reason, message }, now);
    updated
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::json;

    use super::*;
    use crate::tests::TestCluster;
    use crate::workloads::replica_set::ReplicaSet;

    #[test]
    fn status_follows_pods_and_their_owners() {
        let mut cluster = TestCluster::new();
        cluster.put_node("n1");
        let template =
            json!({"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"image": "web"}]}});
        cluster.put(json!({
            "apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": {"namespace": "default", "name": "web"},
            "spec": {"replicas": 3, "selector": {"matchLabels": {"app": "web"}}, "template": template},
        }));
        cluster.put(json!({
            "apiVersion": "policy/v1", "kind": "PodDisruptionBudget",
            "metadata": {"namespace": "default", "name": "web"},
            "spec": {"maxUnavailable": "33%", "selector": {"matchLabels": {"app": "web"}}},
        }));
        cluster.reconcile_until_stable(&[&ReplicaSet, &DisruptionBudget]);
        expect![[r#"
            {
              "conditions": [
                {
                  "message": "",
                  "reason": "SufficientPods",
                  "status": "True",
                  "type": "DisruptionAllowed"
                }
              ],
              "currentHealthy": 3,
              "desiredHealthy": 2,
              "disruptionsAllowed": 1,
              "expectedPods": 3,
              "observedGeneration": 1
            }
        "#]]
        .assert_eq(&cluster.status(DISRUPTION_BUDGETS, "default", "web"));
        cluster.put(json!({"apiVersion": "v1", "kind": "Pod", "spec": {"containers": []},
            "metadata": {"namespace": "default", "name": "stray", "labels": {"app": "web"}}}));
        cluster.reconcile_until_stable(&[&DisruptionBudget]);
        expect![[r#"
            {
              "conditions": [
                {
                  "message": "found no controllers for pod \"stray\"",
                  "reason": "SyncFailed",
                  "status": "False",
                  "type": "DisruptionAllowed"
                }
              ],
              "currentHealthy": 0,
              "desiredHealthy": 0,
              "disruptionsAllowed": 0,
              "expectedPods": 0,
              "observedGeneration": 1
            }
        "#]]
        .assert_eq(&cluster.status(DISRUPTION_BUDGETS, "default", "web"));
    }
}
