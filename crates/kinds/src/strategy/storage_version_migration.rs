//! StorageVersionMigrations. Each names one resource, which cannot change.

use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::Object;

use super::defaults::{map_mut, set_default, set_empty_status, spec};
use crate::field_ref::FieldRef;
use crate::resource::Strategy;

/// The strategy of StorageVersionMigrations.
pub(crate) struct StorageVersionMigration;

impl Strategy for StorageVersionMigration {
    fn prepare_create(&self, object: &mut Object) {
        set_empty_status(object);
    }

    fn default_fields(&self, object: &mut Object) {
        if let Some(resource) = spec(object).and_then(|spec| map_mut(spec, "resource")) {
            set_default(resource, "group", "");
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let resource = FieldRef::field(object, "spec").key("resource");
        let mut errors = Vec::new();
        resource.key("resource").require(name::dns1035_label, &mut errors);
        resource.key("group").validate_unless_empty(name::dns_subdomain, &mut errors);
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        FieldRef::field(new, "spec").validate_immutable(&FieldRef::field(old, "spec"), &mut errors);
        errors
    }
}
