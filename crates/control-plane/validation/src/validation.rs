//! [`Validation`]: the rules of one kind.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::{self, RuleResult};
use xebec_apimachinery::object::Object;

use crate::object_part::ObjectPart;

/// The rules that are specific to a kind. All methods are pure, and a kind has only those that it needs.
pub trait Validation {
    /// Validates `metadata.name`.
    ///
    /// # Errors
    /// What is valid, as Kubernetes words it.
    fn validate_name(&self, name: &str) -> RuleResult {
        name::dns_subdomain(name)
    }

    /// All violations of a defaulted object, except in `metadata`.
    fn validate(&self, _object: &Object) -> Vec<FieldError> {
        Vec::new()
    }

    /// Additional violations that only apply to new objects.
    fn validate_create(&self, _object: &Object) -> Vec<FieldError> {
        Vec::new()
    }

    /// Additional violations that only apply to updates, such as changes of immutable fields.
    fn validate_update(&self, _new: &Object, _old: &Object) -> Vec<FieldError> {
        Vec::new()
    }

    /// Like [`Validation::validate_update`], for kinds whose subresources may change what an update may not.
    fn validate_part_update(&self, _part: ObjectPart, new: &Object, old: &Object) -> Vec<FieldError> {
        self.validate_update(new, old)
    }

    /// The violations of a write to the subresource `status`.
    fn validate_status(&self, _new: &Object, _old: &Object) -> Vec<FieldError> {
        Vec::new()
    }
}
