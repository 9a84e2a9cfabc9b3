//! Reports in the condition `Dangling` whether a FlowSchema lacks its priority level.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::ConditionStatus::{False, True};
use xebec_model::flow_schema;

use crate::conditions::{self, NewCondition};
use crate::controller::{Controller, ObjectKey};
use crate::plan::Plan;
use crate::view::ClusterView;

const SCHEMAS: &str = "flowcontrol.apiserver.k8s.io/flowschemas";
const LEVELS: &str = "flowcontrol.apiserver.k8s.io/prioritylevelconfigurations";

/// The controller of the status of FlowSchemas.
pub(crate) struct FlowSchemaStatus;

impl Controller for FlowSchemaStatus {
    fn name(&self) -> &'static str {
        "flowschema"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            SCHEMAS => vec![ObjectKey::from_object(SCHEMAS, object)],
            LEVELS => self.initial_keys(view),
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let Some(schema) = view.get(SCHEMAS, "", &key.name) else { return plan };
        let level = flow_schema::spec::priority_level_configuration::NAME.get(&schema);
        let (status, reason, ending) = match view.get(LEVELS, "", level) {
            Some(_) => (False, "Found", "and it exists"),
            None => (True, "NotFound", "but there is no such object"),
        };
        let message = format!(
            "This FlowSchema references the PriorityLevelConfiguration object named {level:?} {ending}"
        );
        let mut new = schema.clone();
        conditions::replace(&mut new, &NewCondition { kind: "Dangling", status, reason, message }, now);
        plan.update_status(&schema, new);
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(SCHEMAS)
    }
}

#[cfg(test)]
mod tests;
