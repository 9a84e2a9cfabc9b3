//! Removes the fields that only the server sets. `get` prints them, so manifests may contain them, but a
//! create request must not.

use xebec_apimachinery::object::Object;
use xebec_model::field::{Field, Json};
use xebec_model::job::spec;
use xebec_model::object::metadata;

/// The server's fields in `metadata`.
const METADATA_FIELDS: [Field<Object, Json>; 8] = [
    metadata::CREATION_TIMESTAMP.untyped(),
    metadata::DELETION_GRACE_PERIOD_SECONDS.untyped(),
    metadata::DELETION_TIMESTAMP.untyped(),
    metadata::GENERATION.untyped(),
    metadata::MANAGED_FIELDS.untyped(),
    metadata::RESOURCE_VERSION.untyped(),
    metadata::SELF_LINK.untyped(),
    metadata::UID.untyped(),
];

/// The labels by which a Job selects its pods: the Job's uid and name.
const JOB_LABELS: [&str; 4] =
    ["batch.kubernetes.io/controller-uid", "batch.kubernetes.io/job-name", "controller-uid", "job-name"];

/// Returns the object without the server's fields, ready for a create request.
#[must_use]
pub fn without_server_fields(object: &Object) -> Object {
    let mut new = object.clone();
    if has_generated_selector(object) {
        spec::SELECTOR.remove(&mut new);
        for label in JOB_LABELS {
            spec::template::metadata::LABELS.remove_key(&mut new, label);
            // A Job without labels inherits those of its pod template.
            metadata::LABELS.remove_key(&mut new, label);
        }
    }
    for field in METADATA_FIELDS {
        field.remove(&mut new);
    }
    new
}

/// Returns whether the server generated the Job's selector. It contains the Job's uid, so a new Job needs a
/// new one.
fn has_generated_selector(object: &Object) -> bool {
    let selected = spec::selector::MATCH_LABELS.get(object).text(JOB_LABELS[0]);
    object.kind() == "Job"
        && !spec::MANUAL_SELECTOR.get(object)
        && !selected.is_empty()
        && selected == object.uid()
}
