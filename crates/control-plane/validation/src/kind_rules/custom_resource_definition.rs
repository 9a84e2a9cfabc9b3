//! CustomResourceDefinitions. The API server checks the content of their schemas with `xebec-crd`.

mod defined_names;
mod defined_versions;
mod stored_versions;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_kinds::custom::is_established;
use xebec_model::{
    CustomResourceConversion, custom_resource_conversion as conversion, custom_resource_definition as crd,
    custom_resource_definition_spec as spec, webhook_conversion,
};

use super::webhook_client;
use crate::Validation;
use crate::field_ref::{FieldRef, validate_unchanged};

/// The validation of CustomResourceDefinitions.
pub(crate) struct CustomResourceDefinition;

impl Validation for CustomResourceDefinition {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::in_object(object, crd::SPEC);
        let mut errors = Vec::new();
        spec.at(spec::SCOPE).require_choice(&mut errors);
        defined_names::validate(object, &mut errors);
        defined_versions::validate(&spec.at(spec::VERSIONS), &mut errors);
        stored_versions::validate(object, &mut errors);
        validate_conversion(&spec.at(spec::CONVERSION), &mut errors);
        let preserve = spec.at(spec::PRESERVE_UNKNOWN_FIELDS);
        if preserve.is_true() {
            errors.push(preserve.invalid(
                "cannot set to true, set x-kubernetes-preserve-unknown-fields to true in spec.versions[*].schema instead",
            ));
        }
        errors
    }

    /// The name fixes the group and the plural. Stored objects also depend on the scope and the kind.
    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let fields = [crd::spec::SCOPE.untyped(), crd::spec::names::KIND.untyped()];
        if is_established(old) { validate_unchanged(new, old, &fields) } else { Vec::new() }
    }

    fn validate_status(&self, new: &Object, _old: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        defined_names::validate_spelling(&FieldRef::in_object(new, crd::status::ACCEPTED_NAMES), &mut errors);
        errors
    }
}

fn validate_conversion(conversion: &FieldRef<'_, CustomResourceConversion>, errors: &mut Vec<FieldError>) {
    conversion.at(conversion::STRATEGY).validate_one_of(&["None", "Webhook"], errors);
    let webhook = conversion.at(conversion::WEBHOOK);
    if conversion.get(conversion::STRATEGY) == "Webhook" {
        webhook_client::validate_config(&webhook.at(webhook_conversion::CLIENT_CONFIG), errors);
        webhook_client::validate_review_versions(
            &webhook.at(webhook_conversion::CONVERSION_REVIEW_VERSIONS),
            errors,
        );
    } else if !webhook.is_empty() {
        errors.push(webhook.forbidden("should not be set when strategy is not set to Webhook"));
    }
}
