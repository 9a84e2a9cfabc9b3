//! PodCertificateRequests. The spec cannot change; a signer answers in the status.

use std::ops::RangeInclusive;

use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::Object;

use super::cell_format::cell;
use super::cluster_trust_bundle::qualified_signer;
use super::defaults::{set_default, set_empty_status, spec};
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

const DAY_SECONDS: i64 = 24 * 3600;

/// The strategy of PodCertificateRequests.
pub(crate) struct PodCertificateRequest;

impl Strategy for PodCertificateRequest {
    fn prepare_create(&self, object: &mut Object) {
        set_empty_status(object);
    }

    fn default_fields(&self, object: &mut Object) {
        if let Some(spec) = spec(object) {
            set_default(spec, "maxExpirationSeconds", DAY_SECONDS);
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::field(object, "spec");
        let required = ["signerName", "podUID", "serviceAccountUID", "nodeUID", "stubPKCS10Request"];
        let missing = required.into_iter().map(|field| spec.key(field)).filter(FieldRef::is_empty);
        let mut errors: Vec<FieldError> = missing.map(|field| field.required("")).collect();
        for field in ["podName", "serviceAccountName", "nodeName"] {
            spec.key(field).require(name::dns_subdomain, &mut errors);
        }
        spec.key("signerName").validate_unless_empty(qualified_signer, &mut errors);
        validate_user_annotations(&spec.key("unverifiedUserAnnotations"), &mut errors);
        let (expiration, range) =
            (spec.key("maxExpirationSeconds"), expiration_range(spec.text_of("signerName")));
        if expiration.int().is_some_and(|seconds| !range.contains(&seconds)) {
            let (min, max) = range.into_inner();
            errors.push(expiration.invalid(&format!("must be in the range [{min}, {max}]")));
        }
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        FieldRef::field(new, "spec").validate_immutable(&FieldRef::field(old, "spec"), &mut errors);
        errors
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        let field = field.strip_prefix("spec.")?;
        matches!(field, "signerName" | "podName" | "nodeName")
            .then(|| object.text(&["spec", field]).to_owned())
    }

    fn columns(&self) -> &'static [Column] {
        const {
            &[
                Column::new("PODNAME"),
                Column::new("SERVICEACCOUNTNAME"),
                Column::new("NODENAME"),
                Column::new("SIGNERNAME"),
            ]
        }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        ["podName", "serviceAccountName", "nodeName", "signerName"]
            .map(|field| cell(object, &["spec", field]))
            .into()
    }
}

/// The values of `maxExpirationSeconds`. Kubernetes' own signers issue for a day at most.
pub(super) fn expiration_range(signer: &str) -> RangeInclusive<i64> {
    let domain = signer.split('/').next().unwrap_or_default();
    let is_kubernetes = domain == "kubernetes.io" || domain.ends_with(".kubernetes.io");
    3600..=if is_kubernetes { DAY_SECONDS } else { 91 * DAY_SECONDS }
}

/// Validates what a pod tells its signer. Each key has a prefix.
pub(super) fn validate_user_annotations(annotations: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    for (key, value) in annotations.entries() {
        if !key.contains('/') || name::qualified(&key.to_lowercase()).is_err() {
            errors.push(
                value.forbidden("the key must have a domain as its prefix, such as \"example.com/role\""),
            );
        }
    }
}
