//! Lets kubectl move an object from client-side apply, which keeps the last configuration in an
//! annotation, to server-side apply and back.

use xebec_api::object::{LAST_APPLIED, MAX_ANNOTATIONS_BYTES, Object};

use crate::comparison::compare;
use crate::conflicts::Conflicts;
use crate::merge_schema::MergeSchema;
use crate::typed_value::TypedValue;

/// The only manager that these rules are for.
pub(super) const MANAGER: &str = "kubectl";

const ANNOTATION_PATH: &[&str] = &["metadata", "annotations", LAST_APPLIED];

/// Drops the conflicts over fields that are still as the last client-side apply left them.
pub(super) fn excuse_conflicts(schema: &MergeSchema, live: &Object, conflicts: &mut Conflicts) {
    let last = Object::from_json(live.text(ANNOTATION_PATH).as_bytes()).ok();
    let Some(last) = last.filter(|last| last.api_version() == live.api_version()) else { return };
    let mut untouched = TypedValue::new(schema, &last).applied_paths();
    let changes = compare(schema, &last, live);
    untouched.remove(&changes.written);
    untouched.remove(&changes.removed);
    for fields in conflicts.values_mut() {
        fields.remove(&untouched);
    }
}

/// Keeps an existing annotation current. Removes it if the configuration has outgrown it.
pub(super) fn refresh(object: &mut Object, configuration: &Object) {
    if object.text(ANNOTATION_PATH).is_empty() {
        return;
    }
    let mut configuration = configuration.clone();
    configuration.remove(ANNOTATION_PATH);
    object.set(ANNOTATION_PATH, format!("{}\n", configuration.into_value()));
    if object.annotations().map(|(key, value)| key.len() + value.len()).sum::<usize>() > MAX_ANNOTATIONS_BYTES
    {
        object.remove(ANNOTATION_PATH);
    }
}
