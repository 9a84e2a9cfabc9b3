//! ReplicaSets.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_model::replica_set::spec;

use super::pod_template;
use crate::Validation;
use crate::field_ref::FieldRef;

/// The validation of ReplicaSets.
pub(crate) struct ReplicaSet;

impl Validation for ReplicaSet {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        FieldRef::in_object(object, spec::REPLICAS).validate_not_negative(&mut errors);
        FieldRef::in_object(object, spec::MIN_READY_SECONDS).validate_not_negative(&mut errors);
        errors.extend(pod_template::validate_workload(object));
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        pod_template::validate_selector_unchanged(new, old)
    }
}
