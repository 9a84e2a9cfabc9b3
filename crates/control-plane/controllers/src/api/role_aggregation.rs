//! Copies into an aggregated ClusterRole the rules of the roles that it selects.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_kinds::role_aggregation::{COPIED_RULES, effective_rules, is_pure_aggregate};
use xebec_model::cluster_role;
use xebec_model::field::Part;
use xebec_model::object::metadata;

use crate::controller::{Controller, ObjectKey};
use crate::plan::Plan;
use crate::view::ClusterView;

const CLUSTER_ROLES: &str = "rbac.authorization.k8s.io/clusterroles";

/// The controller of aggregated ClusterRoles. Any role can affect any other, so one key stands for all.
pub(crate) struct RoleAggregation;

impl Controller for RoleAggregation {
    fn name(&self) -> &'static str {
        "clusterrole-aggregation"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, _object: &Object) -> Vec<ObjectKey> {
        if resource == CLUSTER_ROLES { self.initial_keys(view) } else { Vec::new() }
    }

    fn reconcile(&self, view: &dyn ClusterView, _key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let roles = view.list(CLUSTER_ROLES, None);
        for (role, rules) in effective_rules(&roles).filter(|(role, _)| is_pure_aggregate(role)) {
            if !cluster_role::RULES.get(role).map(Part::json).eq(rules.iter().copied()) {
                let mut new = role.clone();
                metadata::ANNOTATIONS.insert(&mut new, COPIED_RULES, "true");
                cluster_role::RULES.set_or_omit(&mut new, rules.into_iter().cloned().collect::<Vec<_>>());
                plan.update(role, new);
            }
        }
        plan
    }

    fn initial_keys(&self, _view: &dyn ClusterView) -> Vec<ObjectKey> {
        vec![ObjectKey::new(CLUSTER_ROLES, "", "")]
    }
}

#[cfg(test)]
mod tests;
