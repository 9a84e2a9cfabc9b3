//! CustomResourceDefinitions. The API server checks the content of their schemas with `xebec-crd`, and
//! [`crate::custom`] makes rows of them.

mod defined_names;
mod defined_versions;
mod stored_versions;

use serde_json::{Value, json};
use xebec_api::error::FieldError;
use xebec_api::object::Object;

use super::defaults::{ensure_map, map_mut, set_default, spec};
use super::webhook_client;
use crate::custom::is_established;
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// The strategy of CustomResourceDefinitions.
pub(crate) struct CustomResourceDefinition;

impl Strategy for CustomResourceDefinition {
    /// Generated clients require these fields.
    fn prepare_create(&self, object: &mut Object) {
        object.set(&["status", "acceptedNames"], json!({"kind": "", "plural": ""}));
    }

    fn default_fields(&self, object: &mut Object) {
        stored_versions::record(object);
        let Some(spec) = spec(object) else { return };
        if let Some(conversion) = ensure_map(spec, "conversion") {
            set_default(conversion, "strategy", "None");
            let client = map_mut(conversion, "webhook").and_then(|webhook| map_mut(webhook, "clientConfig"));
            if let Some(service) = client.and_then(|client| map_mut(client, "service")) {
                set_default(service, "port", 443);
            }
        }
        let Some(names) = ensure_map(spec, "names") else { return };
        let kind = names.get("kind").and_then(Value::as_str).unwrap_or_default().to_owned();
        if !kind.is_empty() {
            set_default(names, "singular", kind.to_lowercase());
            set_default(names, "listKind", format!("{kind}List"));
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::field(object, "spec");
        let mut errors = Vec::new();
        spec.key("scope").require_one_of(&["Cluster", "Namespaced"], &mut errors);
        defined_names::validate(object, &mut errors);
        defined_versions::validate(&spec.key("versions"), &mut errors);
        stored_versions::validate(object, &mut errors);
        validate_conversion(&spec.key("conversion"), &mut errors);
        let preserve = spec.key("preserveUnknownFields");
        if preserve.is_true() {
            errors.push(preserve.invalid(
                "cannot set to true, set x-kubernetes-preserve-unknown-fields to true in spec.versions[*].schema instead",
            ));
        }
        errors
    }

    /// The name fixes the group and the plural. Stored objects also depend on the scope and the kind.
    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let (spec, before) = (FieldRef::field(new, "spec"), FieldRef::field(old, "spec"));
        let mut errors = Vec::new();
        if is_established(old) {
            spec.key("scope").validate_immutable(&before.key("scope"), &mut errors);
            spec.key("names").key("kind").validate_immutable(&before.key("names").key("kind"), &mut errors);
        }
        errors
    }

    fn validate_status(&self, new: &Object, _old: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        defined_names::validate_spelling(&FieldRef::field(new, "status").key("acceptedNames"), &mut errors);
        errors
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("NAME"), Column::new("CREATED AT")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        vec![object.name().to_owned(), object.text(&["metadata", "creationTimestamp"]).to_owned()]
    }
}

fn validate_conversion(conversion: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    conversion.key("strategy").validate_one_of(&["None", "Webhook"], errors);
    let webhook = conversion.key("webhook");
    if conversion.text_of("strategy") == "Webhook" {
        webhook_client::validate_config(&webhook.key("clientConfig"), errors);
        webhook_client::validate_review_versions(&webhook.key("conversionReviewVersions"), errors);
    } else if !webhook.is_empty() {
        errors.push(webhook.forbidden("should not be set when strategy is not set to Webhook"));
    }
}

fn validate_count(list: &FieldRef<'_>, max: usize, errors: &mut Vec<FieldError>) {
    let count = list.value.as_array().map_or(0, Vec::len);
    if count > max {
        let message = format!("Too many: {count}: must have at most {max} items");
        errors.push(FieldError::new("FieldValueTooMany", list.path.clone(), message));
    }
}
