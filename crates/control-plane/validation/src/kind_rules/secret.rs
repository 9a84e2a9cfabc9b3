//! Secrets. No error quotes their data.

use serde::de::IgnoredAny;
use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_model::secret;
use xebec_model::tls_secret::TLS_SECRET_TYPE;
use xebec_model::well_known::{ACCOUNT_NAME, ACCOUNT_TOKEN_SECRET};

use super::config_data::{decoded_len, validate, validate_update};
use crate::Validation;
use crate::field_ref::validate_unchanged;

/// The validation of Secrets.
pub(crate) struct Secret;

impl Validation for Secret {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = validate(object, &[secret::DATA.untyped()], |_, value| decoded_len(value));

        validate_required_keys(object, &mut errors);
        errors.extend(invalid_credentials(object));
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = validate_unchanged(new, old, &[secret::TYPE]);
        errors.extend(validate_update(new, old, &[secret::DATA.untyped()]));
        errors
    }
}

/// Checks the keys that the Secret's type requires.
fn validate_required_keys(object: &Object, errors: &mut Vec<FieldError>) {
    let needed: &[&str] = match secret::TYPE.get(object) {
        TLS_SECRET_TYPE => &["tls.crt", "tls.key"],
        "kubernetes.io/dockerconfigjson" => &[".dockerconfigjson"],
        "kubernetes.io/dockercfg" => &[".dockercfg"],
        "kubernetes.io/ssh-auth" => &["ssh-privatekey"],
        _ => &[],
    };
    for key in needed {
        let data = secret::DATA.get(object);
        // The other keys may be placeholders that a program fills later.
        if !data.contains_key(key) || (*key == "ssh-privatekey" && data.text(key).is_empty()) {
            errors.push(FieldError::required(format!("data[{key}]"), "Required value"));
        }
    }
    let lacks_account = || object.annotation(ACCOUNT_NAME).is_none_or(str::is_empty);
    if secret::TYPE.get(object) == ACCOUNT_TOKEN_SECRET && lacks_account() {
        errors.push(FieldError::required(format!("metadata.annotations[{ACCOUNT_NAME}]"), "Required value"));
    }
}

/// Checks the data of the types for logins. No error quotes them.
fn invalid_credentials(object: &Object) -> Option<FieldError> {
    let data = secret::DATA.get(object);
    let key = match secret::TYPE.get(object) {
        "kubernetes.io/dockerconfigjson" => ".dockerconfigjson",
        "kubernetes.io/dockercfg" => ".dockercfg",
        "kubernetes.io/basic-auth" if !data.contains_key("username") && !data.contains_key("password") => {
            return Some(FieldError::required(
                "data[username]",
                "Required value: set username, password or both",
            ));
        }
        _ => return None,
    };
    let text = data.get(key)?;
    let json = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&text);
    let error = serde_json::from_slice::<IgnoredAny>(json).err()?;
    Some(FieldError::invalid(format!("data[{key}]"), format!("Invalid value: must be JSON: {error}")))
}
