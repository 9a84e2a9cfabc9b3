//! Secrets. Columns show only the number of keys, never the data.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value};
use xebec_api::error::FieldError;
use xebec_api::object::Object;
use xebec_model::tls_secret::TLS_SECRET_TYPE;

use super::config_data::{count, decoded_len, validate, validate_update};
use super::defaults::{ensure_map, set_default};
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// The strategy of Secrets.
pub(crate) struct Secret;

impl Strategy for Secret {
    fn default_fields(&self, object: &mut Object) {
        let map = object.as_map_mut();
        set_default(map, "type", "Opaque");
        // `stringData` is write-only: it is merged into `data` and takes precedence.
        let Some(Value::Object(texts)) = map.remove("stringData") else { return };
        if let Some(data) = ensure_map(map, "data") {
            data.extend(texts.into_iter().map(encoded).collect::<Map<_, _>>());
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = validate(object, &["data"], |_, value| decoded_len(value));
        let data = FieldRef::field(object, "data");
        validate_required_keys(object, &data, &mut errors);
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        FieldRef::field(new, "type").validate_immutable(&FieldRef::field(old, "type"), &mut errors);
        errors.extend(validate_update(new, old, &["data"]));
        errors
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        (field == "type").then(|| object.text(&["type"]).to_owned())
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("TYPE"), Column::new("DATA")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        vec![object.text(&["type"]).to_owned(), count(object, &["data"])]
    }
}

fn encoded((key, value): (String, Value)) -> (String, Value) {
    let text = value.as_str().unwrap_or_default();
    (key, Value::String(STANDARD.encode(text)))
}

/// Checks the keys that the Secret's type requires.
fn validate_required_keys(object: &Object, data: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let needed: &[&str] = match object.text(&["type"]) {
        TLS_SECRET_TYPE => &["tls.crt", "tls.key"],
        "kubernetes.io/dockerconfigjson" => &[".dockerconfigjson"],
        "kubernetes.io/dockercfg" => &[".dockercfg"],
        "kubernetes.io/ssh-auth" => &["ssh-privatekey"],
        _ => &[],
    };
    for key in needed {
        let present = data.map().is_some_and(|map| map.contains_key(*key));
        if !present {
            errors.push(FieldError::required(format!("data[{key}]"), "Required value"));
        }
    }
    if object.text(&["type"]) == "kubernetes.io/service-account-token" {
        let account = "kubernetes.io/service-account.name";
        if object.annotation(account).unwrap_or_default().is_empty() {
            errors.push(FieldError::required(format!("metadata.annotations[{account}]"), "Required value"));
        }
    }
}
