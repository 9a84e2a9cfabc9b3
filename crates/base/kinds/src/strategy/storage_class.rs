//! StorageClasses.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_model::storage::is_default_class;
use xebec_model::{ReclaimPolicy, VolumeBindingMode, storage_class};

use crate::field_ref::{FieldRef, validate_unchanged};
use crate::resource::{Column, Strategy};
use crate::table_view::age;

/// The strategy of StorageClasses.
pub(crate) struct StorageClass;

impl Strategy for StorageClass {
    fn default_fields(&self, object: &mut Object) {
        storage_class::RECLAIM_POLICY.set_default(object, ReclaimPolicy::Delete);
        storage_class::VOLUME_BINDING_MODE.set_default(object, VolumeBindingMode::Immediate);
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        let provisioner = FieldRef::in_object(object, storage_class::PROVISIONER);
        provisioner.require_value(&mut errors);
        FieldRef::in_object(object, storage_class::RECLAIM_POLICY)
            .validate_one_of(&["Delete", "Retain"], &mut errors);
        FieldRef::in_object(object, storage_class::VOLUME_BINDING_MODE).validate_choice(&mut errors);
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        for field in [
            storage_class::PARAMETERS.untyped(),
            storage_class::PROVISIONER.untyped(),
            storage_class::RECLAIM_POLICY.untyped(),
        ] {
            let new = FieldRef::in_object(new, field);
            let old = FieldRef::in_object(old, field);
            if new.value != old.value && !(new.is_empty() && old.is_empty()) {
                errors.push(new.forbidden(&format!("updates to {field} are forbidden.")));
            }
        }
        errors.extend(validate_unchanged(new, old, &[storage_class::VOLUME_BINDING_MODE]));
        errors
    }

    fn columns(&self, object: &Object, now: i64) -> Vec<Column> {
        let mark = if is_default_class(object) { " (default)" } else { "" };
        let allows_expansion = storage_class::ALLOW_VOLUME_EXPANSION.get(object);
        vec![
            Column::new("NAME", format!("{}{mark}", object.name())),
            Column::new("PROVISIONER", storage_class::PROVISIONER.get(object)),
            Column::new("RECLAIMPOLICY", storage_class::RECLAIM_POLICY.text(object)),
            Column::new("VOLUMEBINDINGMODE", storage_class::VOLUME_BINDING_MODE.text(object)),
            Column::new("ALLOWVOLUMEEXPANSION", allows_expansion.to_string()),
            Column::new("AGE", age(object, now)),
        ]
    }
}
