//! Finds the annotation for sleep where nothing reads it. It is easily put on a template or a Service.

use xebec_apimachinery::object::Object;
use xebec_model::sleep_names::SLEEP_AFTER;
use xebec_model::{pod, pod_template_spec};

/// The warning for a write that misplaces it.
pub(super) fn warning(kind: &str, new: &Object, old: Option<&Object>) -> Option<String> {
    let is_added = is_misplaced(kind, new) && !old.is_some_and(|old| is_misplaced(kind, old));
    is_added.then(|| {
        format!("the annotation {SLEEP_AFTER} has no effect here: put it in metadata.annotations of a Deployment or StatefulSet")
    })
}

fn is_misplaced(kind: &str, object: &Object) -> bool {
    let is_on_other_kind =
        !matches!(kind, "Deployment" | "StatefulSet") && object.annotation(SLEEP_AFTER).is_some();
    is_on_other_kind
        || pod::template_field(kind).is_some_and(|template| {
            !pod_template_spec::metadata::ANNOTATIONS.get(template.get(object)).text(SLEEP_AFTER).is_empty()
        })
}
