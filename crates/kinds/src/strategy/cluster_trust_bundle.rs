//! ClusterTrustBundles. The name of a bundle with a signer starts with the signer's name.
//!
//! The API server checks the certificates, so that this crate needs no X.509 parser.

use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::Object;

use super::certificate_signing_request::SIGNER_FORM;
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// The strategy of ClusterTrustBundles.
pub(crate) struct ClusterTrustBundle;

impl Strategy for ClusterTrustBundle {
    fn validate_name(&self, name: &str) -> Result<(), String> {
        bundle_name(name)
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::from_iter(validate_name_prefix(object));
        FieldRef::field(object, "spec")
            .key("signerName")
            .validate_unless_empty(qualified_signer, &mut errors);
        errors
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        (field == "spec.signerName").then(|| signer_name(object).to_owned())
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("SIGNERNAME")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        vec![super::cell_format::cell(object, &["spec", "signerName"])]
    }
}

pub(super) fn bundle_name(name: &str) -> Result<(), String> {
    name.split(':').try_for_each(name::dns_subdomain)
}

fn signer_name(object: &Object) -> &str {
    object.text(&["spec", "signerName"])
}

/// The name cannot change, so this also keeps the signer from changing.
fn validate_name_prefix(object: &Object) -> Option<FieldError> {
    let signer = signer_name(object);
    let found = object.name().rsplit_once(':').map_or("", |(prefix, _)| prefix);
    if found.replace(':', "/") == signer {
        return None;
    }
    let detail = if signer.is_empty() {
        "ClusterTrustBundle without signer name must not have \":\" in its name".to_owned()
    } else {
        let prefix = signer.replace('/', ":");
        format!("ClusterTrustBundle for signerName {signer} must be named with prefix {prefix}:")
    };
    Some(FieldRef::field(object, "metadata").key("name").invalid(&detail))
}

/// Unlike a signing request, a bundle may name any signer of `kubernetes.io`.
pub(super) fn qualified_signer(signer: &str) -> Result<(), String> {
    let (domain, path) = signer
        .split_once('/')
        .filter(|(domain, path)| domain.contains('.') && !path.contains('/'))
        .ok_or(SIGNER_FORM)?;
    name::dns_subdomain(domain).and(name::dns_subdomain(path))
}
