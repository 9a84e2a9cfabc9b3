//! ClusterTrustBundles. The name of a bundle with a signer starts with the signer's name.

use xebec_api::error::FieldError;
use xebec_api::object::Object;
use xebec_api::{name, pem};

use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

const MAX_BUNDLE_BYTES: usize = 1 << 20;

/// The strategy of ClusterTrustBundles.
pub(crate) struct ClusterTrustBundle;

impl Strategy for ClusterTrustBundle {
    fn validate_name(&self, name: &str) -> Result<(), String> {
        name.split(':').try_for_each(name::dns_subdomain)
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let bundle = FieldRef::field(object, "spec").key("trustBundle");
        validate_name_prefix(object).into_iter().chain(validate_bundle(bundle)).collect()
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        (field == "spec.signerName").then(|| signer_name(object).to_owned())
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("SIGNERNAME")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        vec![super::columns_only::cell(object, &["spec", "signerName"])]
    }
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

fn validate_bundle(bundle: FieldRef<'_>) -> Option<FieldError> {
    let text = bundle.text();
    if text.len() > MAX_BUNDLE_BYTES {
        return Some(bundle.too_long(MAX_BUNDLE_BYTES));
    }
    let detail = match pem::certificates(text.as_bytes()) {
        Ok(anchors) if anchors.len() == text.matches("-----BEGIN ").count() => return None,
        Ok(_) => "only CERTIFICATE blocks are allowed".to_owned(),
        Err(pem::PemError::NoBlock) => "at least one trust anchor must be provided".to_owned(),
        Err(error) => error.to_string(),
    };
    Some(FieldError::invalid(bundle.path, format!("Invalid value: \"<value omitted>\": {detail}")))
}
