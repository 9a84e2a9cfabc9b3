//! Validates updates of a Job's pod template.
//!
//! The template is immutable, unless the Job is suspended and has no pods. Then its scheduling
//! fields and resources may change.

use serde_json::Value;
use xebec_api::error::FieldError;
use xebec_api::object::Object;
use xebec_model::untyped::pod::condition;
use xebec_schema::equality::without_zeros;

use super::number;
use crate::field_ref::FieldRef;

/// The scheduling fields of a pod spec.
const PLACEMENT: [&str; 3] = ["nodeSelector", "tolerations", "schedulingGates"];

const IMMUTABLE_WHILE_SUSPENDED: &str = "field is immutable; while a Job is suspended, its template's labels, annotations, \
    nodeSelector, nodeAffinity, tolerations, schedulingGates and containers' resources may change";

/// Whether the template of this Job may change: the Job is suspended and has no pods.
pub(super) fn is_allowed(job: &Object) -> bool {
    let suspended = job.get(&["spec", "suspend"]) == Some(&Value::Bool(true));
    let never_started = job.text(&["status", "startTime"]).is_empty();
    let has_stopped =
        condition(job, "Suspended").is_some_and(|condition| condition.get("status") == Some(&"True".into()));
    suspended && number(job, &["status", "active"]) == 0 && (never_started || has_stopped)
}

/// Rejects changes of the fields that stay immutable.
pub(super) fn validate(
    new: &FieldRef<'_>,
    old: &FieldRef<'_>,
    is_allowed: bool,
    errors: &mut Vec<FieldError>,
) {
    let immutable_part = |template: &Value| {
        let template = if is_allowed { without_mutable_fields(template) } else { template.clone() };
        without_zeros("api.core.v1.PodTemplateSpec", &template)
    };
    if immutable_part(new.value) == immutable_part(old.value) {
        return;
    }
    errors.push(new.invalid(if is_allowed { IMMUTABLE_WHILE_SUSPENDED } else { "field is immutable" }));
}

/// The template without the fields that may change while the Job is suspended.
fn without_mutable_fields(template: &Value) -> Value {
    let mut template = template.clone();
    remove(template.pointer_mut("/metadata"), &["labels", "annotations"]);
    remove(template.pointer_mut("/spec"), &PLACEMENT);
    remove(template.pointer_mut("/spec/affinity"), &["nodeAffinity"]);
    for list in ["/spec/containers", "/spec/initContainers"] {
        let containers = template.pointer_mut(list).and_then(Value::as_array_mut);
        containers.into_iter().flatten().for_each(|container| remove(Some(container), &["resources"]));
    }
    template
}

fn remove(map: Option<&mut Value>, fields: &[&str]) {
    if let Some(map) = map.and_then(Value::as_object_mut) {
        fields.iter().for_each(|field| drop(map.remove(*field)));
    }
}
