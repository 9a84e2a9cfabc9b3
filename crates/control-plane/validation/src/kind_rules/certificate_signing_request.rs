//! CertificateSigningRequests.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::RuleResult;
use xebec_apimachinery::object::Object;
use xebec_model::{certificate_signing_request as csr, certificate_signing_request_spec as spec};

use crate::Validation;
use crate::field_ref::FieldRef;

pub(super) const SIGNER_FORM: &str =
    "must be a fully qualified domain and path of the form 'example.com/signer-name'";

/// The validation of CertificateSigningRequests.
pub(crate) struct CertificateSigningRequest;

impl Validation for CertificateSigningRequest {
    fn validate_name(&self, name: &str) -> RuleResult {
        xebec_apimachinery::name::path_segment(name)
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::in_object(object, csr::SPEC);
        let mut errors = Vec::new();
        for field in [spec::REQUEST.untyped(), spec::SIGNER_NAME.untyped(), spec::USAGES.untyped()] {
            spec.at(field).require_value(&mut errors);
        }
        spec.at(spec::SIGNER_NAME).validate_unless_empty(signer_name, &mut errors);
        spec.at(spec::EXPIRATION_SECONDS).validate_at_least(600, &mut errors);
        errors
    }
}

fn signer_name(name: &str) -> RuleResult {
    const BUILT_IN: [&str; 3] = ["kube-apiserver-client", "kube-apiserver-client-kubelet", "kubelet-serving"];
    match name.split_once('/') {
        Some(("kubernetes.io", path)) if !BUILT_IN.contains(&path) => {
            Err(format!("the signers of kubernetes.io are {}", BUILT_IN.join(", ")))
        }
        Some((domain, path)) if domain.contains('.') && !path.is_empty() => {
            xebec_apimachinery::name::dns_subdomain(domain)
        }
        _ => Err(SIGNER_FORM.into()),
    }
}
