//! CertificateSigningRequests.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::RuleResult;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_model::{certificate_signing_request as csr, certificate_signing_request_spec as spec, condition};

use crate::field_ref::FieldRef;
use crate::field_selector::selected_text;
use crate::resource::{Column, Strategy};
use crate::table_view::age;

pub(super) const SIGNER_FORM: &str =
    "must be a fully qualified domain and path of the form 'example.com/signer-name'";

/// The strategy of CertificateSigningRequests.
pub(crate) struct CertificateSigningRequest;

impl Strategy for CertificateSigningRequest {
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

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        selected_text(object, field, &[csr::spec::SIGNER_NAME])
    }

    fn columns(&self, object: &Object, now: i64) -> Vec<Column> {
        let duration = csr::spec::EXPIRATION_SECONDS.find(object).map(time::human_duration);
        vec![
            Column::new("NAME", object.name()),
            Column::new("AGE", age(object, now)),
            Column::new("SIGNERNAME", csr::spec::SIGNER_NAME.get(object)),
            Column::new("REQUESTOR", csr::spec::USERNAME.get(object)),
            Column::new("REQUESTEDDURATION", duration.as_deref().unwrap_or("<none>")),
            Column::new("CONDITION", condition(object)),
        ]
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

fn condition(request: &Object) -> String {
    let mut found: Vec<&str> =
        csr::status::CONDITIONS.get(request).filter_map(|entry| condition::TYPE.find(entry)).collect();
    if found.is_empty() {
        found.push("Pending");
    }
    if !csr::status::CERTIFICATE.text(request).is_empty() {
        found.push("Issued");
    }
    found.join(",")
}
