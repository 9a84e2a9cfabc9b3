//! Validates the trust bundles and pod certificates of projected volumes.

use xebec_api::error::FieldError;

use super::volumes::{require_non_empty, validate_local_path, validate_user};
use crate::field_ref::FieldRef;
use crate::strategy::cluster_trust_bundle::{bundle_name, qualified_signer};
use crate::strategy::pod_certificate_request::{expiration_range, validate_user_annotations};
use crate::strategy::pod_template::validate_label_selector;

const KEY_TYPES: [&str; 6] = ["RSA3072", "RSA4096", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519"];
const CERTIFICATE_PATHS: [&str; 3] = ["credentialBundlePath", "keyPath", "certificateChainPath"];

pub(super) fn validate_trust_bundle(source: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let (name, signer, selector) =
        (source.key("name"), source.key("signerName"), source.key("labelSelector"));
    match (name.is_set(), signer.is_set()) {
        (true, true) => errors.push(source.forbidden("only one of name and signerName may be used")),
        (false, false) => errors.push(source.required("either name or signerName must be specified")),
        (true, false) => {
            name.require(bundle_name, errors);
            if selector.is_set() {
                errors.push(selector.forbidden("labelSelector must be unset if name is specified"));
            }
        }
        (false, true) => {
            signer.require(qualified_signer, errors);
            validate_label_selector(&selector, errors);
        }
    }
    require_non_empty(&source.key("path"), errors);
    validate_local_path(&source.key("path"), errors);
    validate_user(&source.key("user"), errors);
}

pub(super) fn validate_pod_certificate(source: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    source.key("signerName").require(qualified_signer, errors);
    source.key("keyType").require_one_of(&KEY_TYPES, errors);
    validate_user_annotations(&source.key("userAnnotations"), errors);
    validate_user(&source.key("user"), errors);
    validate_expiration(source, errors);
    let paths = CERTIFICATE_PATHS.map(|field| source.key(field));
    if paths.iter().all(FieldRef::is_empty) {
        let detail = "specify at least one of credentialBundlePath, keyPath, and certificateChainPath";
        errors.push(source.required(detail));
    }
    for (index, path) in paths.iter().enumerate().filter(|(_, path)| !path.is_empty()) {
        validate_local_path(path, errors);
        if paths[..index].iter().any(|earlier| earlier.text() == path.text()) {
            errors.push(path.invalid("conflicting duplicate paths"));
        }
    }
}

fn validate_expiration(source: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let expiration = source.key("maxExpirationSeconds");
    let (min, max) = expiration_range(source.text_of("signerName")).into_inner();
    let bound = match expiration.int() {
        Some(seconds) if seconds < min => format!(">= {min}"),
        Some(seconds) if seconds > max => format!("<= {max}"),
        _ => return,
    };
    errors.push(expiration.invalid(&format!("if provided, maxExpirationSeconds must be {bound}")));
}
