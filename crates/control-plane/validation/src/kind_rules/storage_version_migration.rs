//! StorageVersionMigrations. Each names one resource, which cannot change.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_model::{group_resource, storage_version_migration as migration};

use crate::Validation;
use crate::field_ref::{FieldRef, validate_unchanged};

/// The validation of StorageVersionMigrations.
pub(crate) struct StorageVersionMigration;

impl Validation for StorageVersionMigration {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let resource = FieldRef::in_object(object, migration::spec::RESOURCE);
        let mut errors = Vec::new();
        resource.at(group_resource::RESOURCE).require(name::dns1035_label, &mut errors);
        resource.at(group_resource::GROUP).validate_unless_empty(name::dns_subdomain, &mut errors);
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        validate_unchanged(new, old, &[migration::SPEC])
    }
}
