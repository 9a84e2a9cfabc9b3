//! CustomResourceDefinitions. They are stored and validated; the custom resources are not served
//! yet.

use serde_json::Value;
use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::Object;

use super::defaults::{ensure_map, map_mut, set_default, spec};
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// The strategy of CustomResourceDefinitions.
pub(crate) struct CustomResourceDefinition;

impl Strategy for CustomResourceDefinition {
    fn default_fields(&self, object: &mut Object) {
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
        spec.key("group").require(name::dns_subdomain, &mut errors);
        spec.key("scope").require_one_of(&["Cluster", "Namespaced"], &mut errors);
        let names = spec.key("names");
        names.key("plural").require(name::dns1035_label, &mut errors);
        if names.key("kind").is_empty() {
            errors.push(names.key("kind").required(""));
        }
        let expected_name = format!("{}.{}", names.text_of("plural"), spec.text_of("group"));
        if object.name() != expected_name {
            let name_field = FieldRef::field(object, "metadata").key("name");
            errors.push(
                name_field.invalid(&format!("must be spec.names.plural+\".\"+spec.group: {expected_name}")),
            );
        }
        let stored = spec.items("versions").iter().filter(|v| v.key("storage").is_true()).count();
        if stored != 1 {
            errors.push(
                spec.key("versions").invalid("must have exactly one version marked as storage version"),
            );
        }
        errors
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("NAME"), Column::new("CREATED AT")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        vec![object.name().to_owned(), object.text(&["metadata", "creationTimestamp"]).to_owned()]
    }
}
