//! Lets kubectl move an object from client-side apply, which keeps the last configuration in an
//! annotation, to server-side apply and back.

use xebec_apimachinery::object::{LAST_APPLIED, MAX_ANNOTATIONS_BYTES, Object};
use xebec_model::object::metadata::ANNOTATIONS;

use crate::comparison::compare;
use crate::conflicts::Conflicts;
use crate::merge_schema::MergeSchema;
use crate::typed_value::TypedValue;

/// The only manager that these rules are for.
pub(super) const MANAGER: &str = "kubectl";

/// Drops the conflicts over fields that are still as the last client-side apply left them.
pub(super) fn excuse_conflicts(schema: &MergeSchema, live: &Object, conflicts: &mut Conflicts) {
    let last = Object::from_json(live.annotation(LAST_APPLIED).unwrap_or_default().as_bytes()).ok();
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
    if object.annotation(LAST_APPLIED).is_none_or(str::is_empty) {
        return;
    }
    let mut configuration = configuration.clone();
    ANNOTATIONS.remove_key(&mut configuration, LAST_APPLIED);
    ANNOTATIONS.insert(object, LAST_APPLIED, format!("{}\n", configuration.into_value()));
    if object.annotations().map(|(key, value)| key.len() + value.len()).sum::<usize>() > MAX_ANNOTATIONS_BYTES
    {
        ANNOTATIONS.remove_key(object, LAST_APPLIED);
    }
}
