//! CertificateSigningRequests.

use serde_json::Value;
use xebec_api::error::FieldError;
use xebec_api::object::{Object, list};
use xebec_api::time;

use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};
use crate::table_view::age;

pub(super) const SIGNER_FORM: &str =
    "must be a fully qualified domain and path of the form 'example.com/signer-name'";

/// The strategy of CertificateSigningRequests.
pub(crate) struct CertificateSigningRequest;

impl Strategy for CertificateSigningRequest {
    fn validate_name(&self, name: &str) -> Result<(), String> {
        xebec_api::name::path_segment(name)
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::field(object, "spec");
        let mut errors = Vec::new();
        for field in ["request", "signerName", "usages"] {
            if spec.key(field).is_empty() {
                errors.push(spec.key(field).required(""));
            }
        }
        spec.key("signerName").validate_unless_empty(signer_name, &mut errors);
        spec.key("expirationSeconds").validate_at_least(600, &mut errors);
        errors
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        (field == "spec.signerName").then(|| object.text(&["spec", "signerName"]).to_owned())
    }

    fn columns(&self) -> &'static [Column] {
        const {
            &[
                Column::new("NAME"),
                Column::new("AGE"),
                Column::new("SIGNERNAME"),
                Column::new("REQUESTOR"),
                Column::new("REQUESTEDDURATION"),
                Column::new("CONDITION"),
            ]
        }
    }

    fn cells(&self, object: &Object, now: i64) -> Vec<String> {
        let seconds = object.get(&["spec", "expirationSeconds"]).and_then(Value::as_i64);
        vec![
            object.name().to_owned(),
            age(object, now),
            object.text(&["spec", "signerName"]).to_owned(),
            object.text(&["spec", "username"]).to_owned(),
            seconds.map_or_else(|| "<none>".to_owned(), time::human_duration),
            condition(object),
        ]
    }
}

fn signer_name(name: &str) -> Result<(), String> {
    const BUILT_IN: [&str; 3] = ["kube-apiserver-client", "kube-apiserver-client-kubelet", "kubelet-serving"];
    match name.split_once('/') {
        Some(("kubernetes.io", path)) if !BUILT_IN.contains(&path) => {
            Err(format!("the signers of kubernetes.io are {}", BUILT_IN.join(", ")))
        }
        Some((domain, path)) if domain.contains('.') && !path.is_empty() => {
            xebec_api::name::dns_subdomain(domain)
        }
        _ => Err(SIGNER_FORM.into()),
    }
}

fn condition(request: &Object) -> String {
    let mut found: Vec<&str> =
        list(request, &["status", "conditions"]).filter_map(|c| c.get("type")?.as_str()).collect();
    if found.is_empty() {
        found.push("Pending");
    }
    if !request.text(&["status", "certificate"]).is_empty() {
        found.push("Issued");
    }
    found.join(",")
}
