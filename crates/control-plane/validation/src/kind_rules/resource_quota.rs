//! ResourceQuotas. `xebec-admission` counts the usage.

use std::collections::BTreeSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_model::{resource_quota, resource_quota_spec, scoped_resource_selector_requirement as requirement};

use crate::Validation;
use crate::field_ref::FieldRef;

const SCOPES: [&str; 7] = [
    "BestEffort",
    "CrossNamespacePodAffinity",
    "NotBestEffort",
    "NotTerminating",
    "PriorityClass",
    "Terminating",
    "VolumeAttributesClass",
];

/// The validation of ResourceQuotas.
pub(crate) struct ResourceQuota;

impl Validation for ResourceQuota {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::in_object(object, resource_quota::SPEC);
        let mut errors = Vec::new();
        for (resource, amount) in spec.at(resource_quota_spec::HARD).entries() {
            if let Err(why) = name::qualified(resource) {
                errors.push(amount.invalid(&why));
            }
            if amount.quantity().is_some_and(|quantity| quantity.is_negative()) {
                errors.push(amount.invalid("must be greater than or equal to 0"));
            }
        }
        for scope in spec.items(resource_quota_spec::SCOPES) {
            scope.require_one_of(&SCOPES, &mut errors);
        }
        for expression in spec.items(resource_quota_spec::scope_selector::MATCH_EXPRESSIONS) {
            expression.at(requirement::SCOPE_NAME).require_one_of(&SCOPES, &mut errors);
            let operators = ["DoesNotExist", "Exists", "In", "NotIn"];
            expression.at(requirement::OPERATOR).require_one_of(&operators, &mut errors);
        }
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let scopes = |object| -> BTreeSet<&str> { resource_quota::spec::SCOPES.get(object).collect() };
        let changed = scopes(new) != scopes(old);
        let error = || FieldRef::in_object(new, resource_quota::spec::SCOPES).invalid("field is immutable");
        changed.then(error).into_iter().collect()
    }
}
