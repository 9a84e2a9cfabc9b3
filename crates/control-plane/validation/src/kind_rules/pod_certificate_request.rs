//! PodCertificateRequests. The spec cannot change; a signer answers in the status.

use std::ops::RangeInclusive;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_kinds::strategy::pod_certificate_request::DAY_SECONDS;
use xebec_model::field::{Map, Text};
use xebec_model::{pod_certificate_request as request, pod_certificate_request_spec as spec};

use super::cluster_trust_bundle::qualified_signer;
use crate::Validation;
use crate::field_ref::{FieldRef, validate_unchanged};

/// The validation of PodCertificateRequests.
pub(crate) struct PodCertificateRequest;

impl Validation for PodCertificateRequest {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::in_object(object, request::SPEC);
        let required = [
            spec::SIGNER_NAME.untyped(),
            spec::POD_UID.untyped(),
            spec::SERVICE_ACCOUNT_UID.untyped(),
            spec::NODE_UID.untyped(),
            spec::STUB_PKCS10_REQUEST.untyped(),
        ];
        let missing = required.into_iter().map(|field| spec.at(field)).filter(FieldRef::is_empty);
        let mut errors: Vec<FieldError> = missing.map(|field| field.required("")).collect();
        for field in [spec::POD_NAME, spec::SERVICE_ACCOUNT_NAME, spec::NODE_NAME] {
            spec.at(field).require(name::dns_subdomain, &mut errors);
        }
        spec.at(spec::SIGNER_NAME).validate_unless_empty(qualified_signer, &mut errors);
        validate_user_annotations(&spec.at(spec::UNVERIFIED_USER_ANNOTATIONS), &mut errors);
        let expiration = spec.at(spec::MAX_EXPIRATION_SECONDS);
        let range = expiration_range(spec.get(spec::SIGNER_NAME));
        if expiration.int().is_some_and(|seconds| !range.contains(&seconds)) {
            let (min, max) = range.into_inner();
            errors.push(expiration.invalid(&format!("must be in the range [{min}, {max}]")));
        }
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        validate_unchanged(new, old, &[request::SPEC])
    }
}

/// The values of `maxExpirationSeconds`. Kubernetes' own signers issue for a day at most.
pub(super) fn expiration_range(signer: &str) -> RangeInclusive<i64> {
    let domain = signer.split('/').next().unwrap_or_default();
    let is_kubernetes = domain == "kubernetes.io" || domain.ends_with(".kubernetes.io");
    3600..=if is_kubernetes { DAY_SECONDS } else { 91 * DAY_SECONDS }
}

/// Validates what a pod tells its signer. Each key has a prefix.
pub(super) fn validate_user_annotations(annotations: &FieldRef<'_, Map<Text>>, errors: &mut Vec<FieldError>) {
    for (key, value) in annotations.entries() {
        if !key.contains('/') || name::qualified(&key.to_lowercase()).is_err() {
            errors.push(
                value.forbidden("the key must have a domain as its prefix, such as \"example.com/role\""),
            );
        }
    }
}
