//! Validates the trust bundles and pod certificates of projected volumes.

use xebec_apimachinery::error::FieldError;
use xebec_model::field::{Field, Text};
use xebec_model::{
    ClusterTrustBundleProjection, PodCertificateProjection, cluster_trust_bundle_projection,
    pod_certificate_projection,
};

use super::volumes::{validate_local_path, validate_user};
use crate::field_ref::FieldRef;
use crate::kind_rules::cluster_trust_bundle::{bundle_name, qualified_signer};
use crate::kind_rules::pod_certificate_request::{expiration_range, validate_user_annotations};
use crate::kind_rules::pod_template::validate_label_selector;

const KEY_TYPES: [&str; 6] = ["RSA3072", "RSA4096", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519"];
const CERTIFICATE_PATHS: [Field<PodCertificateProjection, Text>; 3] = [
    pod_certificate_projection::CREDENTIAL_BUNDLE_PATH,
    pod_certificate_projection::KEY_PATH,
    pod_certificate_projection::CERTIFICATE_CHAIN_PATH,
];

pub(super) fn validate_trust_bundle(
    source: &FieldRef<'_, ClusterTrustBundleProjection>,
    errors: &mut Vec<FieldError>,
) {
    let name = source.at(cluster_trust_bundle_projection::NAME);
    let signer = source.at(cluster_trust_bundle_projection::SIGNER_NAME);
    let selector = source.at(cluster_trust_bundle_projection::LABEL_SELECTOR);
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
    source.at(cluster_trust_bundle_projection::PATH).require_value(errors);
    validate_local_path(&source.at(cluster_trust_bundle_projection::PATH), errors);
    validate_user(&source.at(cluster_trust_bundle_projection::USER), errors);
}

pub(super) fn validate_pod_certificate(
    source: &FieldRef<'_, PodCertificateProjection>,
    errors: &mut Vec<FieldError>,
) {
    source.at(pod_certificate_projection::SIGNER_NAME).require(qualified_signer, errors);
    source.at(pod_certificate_projection::KEY_TYPE).require_one_of(&KEY_TYPES, errors);
    validate_user_annotations(&source.at(pod_certificate_projection::USER_ANNOTATIONS), errors);
    validate_user(&source.at(pod_certificate_projection::USER), errors);
    validate_expiration(source, errors);
    let paths = CERTIFICATE_PATHS.map(|field| source.at(field));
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

fn validate_expiration(source: &FieldRef<'_, PodCertificateProjection>, errors: &mut Vec<FieldError>) {
    let expiration = source.at(pod_certificate_projection::MAX_EXPIRATION_SECONDS);
    let (min, max) = expiration_range(source.get(pod_certificate_projection::SIGNER_NAME)).into_inner();
    let bound = match expiration.int() {
        Some(seconds) if seconds < min => format!(">= {min}"),
        Some(seconds) if seconds > max => format!("<= {max}"),
        _ => return,
    };
    errors.push(expiration.invalid(&format!("if provided, maxExpirationSeconds must be {bound}")));
}
