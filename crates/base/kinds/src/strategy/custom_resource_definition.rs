//! CustomResourceDefinitions. The API server checks the content of their schemas with `xebec-crd`, and
//! [`crate::custom`] makes rows of them.

mod defined_names;
mod defined_versions;
mod stored_versions;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::field::is_empty;
use xebec_model::{
    CustomResourceConversion, custom_resource_conversion as conversion, custom_resource_definition as crd,
    custom_resource_definition_spec as spec, custom_resource_definition_version as version, object,
    service_reference, webhook_conversion,
};

use super::webhook_client;
use crate::custom::is_established;
use crate::field_ref::{FieldRef, validate_unchanged};
use crate::resource::{Column, Strategy};

/// The strategy of CustomResourceDefinitions.
pub(crate) struct CustomResourceDefinition;

impl Strategy for CustomResourceDefinition {
    /// Generated clients require these fields.
    fn prepare_create(&self, object: &mut Object) {
        crd::status::ACCEPTED_NAMES.set(object, json!({"kind": "", "plural": ""}));
    }

    fn default_fields(&self, object: &mut Object) {
        stored_versions::record(object);
        let spec = crd::SPEC.ensure(object);
        spec::conversion::STRATEGY.set_default(spec, "None");
        if spec::conversion::WEBHOOK.json(spec).is_some_and(is_empty) {
            spec::conversion::WEBHOOK.remove(spec);
        }
        if let Some(service) = spec::conversion::webhook::client_config::SERVICE.find_mut(spec) {
            service_reference::PORT.set_default(service, 443);
        }
        spec::NAMES.ensure(spec);
        if let Some(kind) = spec::names::KIND.non_empty(spec).map(str::to_owned) {
            spec::names::SINGULAR.set_default(spec, kind.to_lowercase());
            spec::names::LIST_KIND.set_default(spec, format!("{kind}List"));
        }
    }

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

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let served = crd::spec::VERSIONS.get(object).filter(|it| version::SERVED.get(it));
        let mark = |it| if version::STORAGE.get(it) { "(storage)" } else { "" };
        let mut versions: Vec<_> =
            served.map(|it| format!("{}{}", version::NAME.get(it), mark(it))).collect();
        versions.sort();
        vec![
            Column::new("NAME", object.name()),
            Column::new("SCOPE", crd::spec::SCOPE.text(object)),
            Column::new("VERSIONS", versions.join(",")),
            Column::new("CREATED AT", object::metadata::CREATION_TIMESTAMP.text(object)),
            Column::wide("GROUP", crd::spec::GROUP.get(object)),
            Column::wide("KIND", crd::spec::names::KIND.get(object)),
            Column::wide(
                "SHORTNAMES",
                crd::spec::names::SHORT_NAMES.get(object).collect::<Vec<_>>().join(","),
            ),
            Column::wide("ESTABLISHED", is_established(object).to_string()),
        ]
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
