//! Validates updates of a Job's pod template.
//!
//! The template is immutable, unless the Job is suspended and has no pods. Then its scheduling
//! fields and resources may change.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_kinds::strategy::pod_spec::CONTAINER_LISTS;
use xebec_model::field::{Field, Json};
use xebec_model::job::{spec, status};
use xebec_model::{PodTemplateSpec, condition, container, pod_template_spec};
use xebec_schema::equality::without_zeros;

use crate::field_ref::FieldRef;

/// The fields that may change while the Job is suspended, besides the resources of containers.
const MUTABLE: [Field<PodTemplateSpec, Json>; 6] = [
    pod_template_spec::metadata::LABELS.untyped(),
    pod_template_spec::metadata::ANNOTATIONS.untyped(),
    pod_template_spec::spec::NODE_SELECTOR.untyped(),
    pod_template_spec::spec::TOLERATIONS.untyped(),
    pod_template_spec::spec::SCHEDULING_GATES.untyped(),
    pod_template_spec::spec::affinity::NODE_AFFINITY.untyped(),
];

const IMMUTABLE_WHILE_SUSPENDED: &str = "field is immutable; while a Job is suspended, its template's labels, annotations, \
    nodeSelector, nodeAffinity, tolerations, schedulingGates and containers' resources may change";

/// Whether the template of this Job may change: the Job is suspended and has no pods.
fn is_allowed(job: &Object) -> bool {
    let is_idle = status::START_TIME.text(job).is_empty() || condition::is_true(job, "Suspended");
    spec::SUSPEND.get(job) && status::ACTIVE.get(job) == 0 && is_idle
}

/// Rejects changes of the fields that stay immutable.
pub(super) fn validate(new: &Object, old: &Object) -> Option<FieldError> {
    let is_allowed = is_allowed(old);
    let immutable_part = |job| {
        let mut template = spec::TEMPLATE.get(job).clone();
        if is_allowed {
            remove_mutable_fields(&mut template);
        }
        without_zeros("api.core.v1.PodTemplateSpec", template.json())
    };
    let why = if is_allowed { IMMUTABLE_WHILE_SUSPENDED } else { "field is immutable" };
    (immutable_part(new) != immutable_part(old))
        .then(|| FieldRef::in_object(new, spec::TEMPLATE).invalid(why))
}

fn remove_mutable_fields(template: &mut PodTemplateSpec) {
    MUTABLE.iter().for_each(|field| drop(field.remove(template)));
    let Some(pod) = pod_template_spec::SPEC.find_mut(template) else { return };
    for list in CONTAINER_LISTS {
        list.items_mut(pod).for_each(|container| drop(container::RESOURCES.remove(container)));
    }
}
