//! ClusterTrustBundles. The name of a bundle with a signer starts with the signer's name.
//!
//! The API server checks the certificates, so that this crate needs no X.509 parser.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::{self, RuleResult};
use xebec_apimachinery::object::Object;
use xebec_model::{cluster_trust_bundle, object};

use super::certificate_signing_request::SIGNER_FORM;
use crate::Validation;
use crate::field_ref::FieldRef;

/// The validation of ClusterTrustBundles.
pub(crate) struct ClusterTrustBundle;

impl Validation for ClusterTrustBundle {
    fn validate_name(&self, name: &str) -> RuleResult {
        bundle_name(name)
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::from_iter(validate_name_prefix(object));
        FieldRef::in_object(object, cluster_trust_bundle::spec::SIGNER_NAME)
            .validate_unless_empty(qualified_signer, &mut errors);
        errors
    }
}

pub(super) fn bundle_name(name: &str) -> RuleResult {
    name.split(':').try_for_each(name::dns_subdomain)
}

/// The name cannot change, so this also keeps the signer from changing.
fn validate_name_prefix(object: &Object) -> Option<FieldError> {
    let signer = cluster_trust_bundle::spec::SIGNER_NAME.get(object);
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
    Some(FieldRef::in_object(object, object::metadata::NAME).invalid(&detail))
}

/// Unlike a signing request, a bundle may name any signer of `kubernetes.io`.
pub(crate) fn qualified_signer(signer: &str) -> RuleResult {
    let (domain, path) = signer
        .split_once('/')
        .filter(|(domain, path)| domain.contains('.') && !path.contains('/'))
        .ok_or(SIGNER_FORM)?;
    name::dns_subdomain(domain).and(name::dns_subdomain(path))
}
