//! StorageClasses.

use serde_json::Value;
use xebec_api::error::FieldError;
use xebec_api::object::Object;
use xebec_model::untyped::storage::is_default_class;

use super::defaults::set_default;
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};
use crate::table_view::age;

/// The strategy of StorageClasses.
pub(crate) struct StorageClass;

impl Strategy for StorageClass {
    fn default_fields(&self, object: &mut Object) {
        let map = object.as_map_mut();
        set_default(map, "reclaimPolicy", "Delete");
        set_default(map, "volumeBindingMode", "Immediate");
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        let provisioner = FieldRef::field(object, "provisioner");
        if provisioner.is_empty() {
            errors.push(provisioner.required(""));
        }
        FieldRef::field(object, "reclaimPolicy").validate_one_of(&["Delete", "Retain"], &mut errors);
        FieldRef::field(object, "volumeBindingMode")
            .validate_one_of(&["Immediate", "WaitForFirstConsumer"], &mut errors);
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        for field in ["parameters", "provisioner", "reclaimPolicy"] {
            let (new, old) = (FieldRef::field(new, field), FieldRef::field(old, field));
            if new.value != old.value && !(new.is_empty() && old.is_empty()) {
                errors.push(new.forbidden(&format!("updates to {field} are forbidden.")));
            }
        }
        FieldRef::field(new, "volumeBindingMode")
            .validate_immutable(&FieldRef::field(old, "volumeBindingMode"), &mut errors);
        errors
    }

    fn columns(&self) -> &'static [Column] {
        const {
            &[
                Column::new("NAME"),
                Column::new("PROVISIONER"),
                Column::new("RECLAIMPOLICY"),
                Column::new("VOLUMEBINDINGMODE"),
                Column::new("ALLOWVOLUMEEXPANSION"),
                Column::new("AGE"),
            ]
        }
    }

    fn cells(&self, object: &Object, now: i64) -> Vec<String> {
        let mark = if is_default_class(object) { " (default)" } else { "" };
        let allows_expansion = object.get(&["allowVolumeExpansion"]) == Some(&Value::Bool(true));
        let text = |field: &str| object.text(&[field]).to_owned();
        vec![
            format!("{}{mark}", object.name()),
            text("provisioner"),
            text("reclaimPolicy"),
            text("volumeBindingMode"),
            allows_expansion.to_string(),
            age(object, now),
        ]
    }
}
