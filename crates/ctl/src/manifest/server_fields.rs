//! Removes the fields that only the server sets. `get` prints them, so manifests may contain them, but a
//! create request must not.

use serde_json::Value;
use xebec_api::object::Object;

/// The server's fields in `metadata`.
const METADATA_FIELDS: [&str; 8] = [
    "creationTimestamp",
    "deletionGracePeriodSeconds",
    "deletionTimestamp",
    "generation",
    "managedFields",
    "resourceVersion",
    "selfLink",
    "uid",
];

/// The labels by which a Job selects its pods: the Job's uid and name.
const JOB_LABELS: [&str; 4] =
    ["batch.kubernetes.io/controller-uid", "batch.kubernetes.io/job-name", "controller-uid", "job-name"];

/// Returns the object without the server's fields, ready for a create request.
pub(crate) fn without_server_fields(object: &Object) -> Object {
    let mut new = object.clone();
    if has_generated_selector(object) {
        new.remove(&["spec", "selector"]);
        for label in JOB_LABELS {
            new.remove(&["spec", "template", "metadata", "labels", label]);
            // A Job without labels inherits those of its pod template.
            new.remove(&["metadata", "labels", label]);
        }
    }
    for field in METADATA_FIELDS {
        new.remove(&["metadata", field]);
    }
    new
}

/// Returns whether the server generated the Job's selector. It contains the Job's uid, so a new Job needs a
/// new one.
fn has_generated_selector(object: &Object) -> bool {
    let selected = object.text(&["spec", "selector", "matchLabels", JOB_LABELS[0]]);
    object.kind() == "Job"
        && object.get(&["spec", "manualSelector"]) != Some(&Value::Bool(true))
        && !selected.is_empty()
        && selected == object.uid()
}
