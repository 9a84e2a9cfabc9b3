//! Checks the fields that hold certificates or requests for them, in whichever kind has such fields. The
//! rules in `xebec-validation` do not parse X.509.

use jiff::Timestamp;
use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_kinds::resource::Resource;

use super::{pod_certificate, trust_bundle};

/// The first violation in a new or updated object.
pub(crate) fn check(row: &Resource, new: &Object, old: Option<&Object>) -> Option<FieldError> {
    match row.built_in_kind()? {
        "ClusterTrustBundle" => trust_bundle::check(new, old),
        "PodCertificateRequest" if old.is_none() => pod_certificate::check_request(new),
        _ => None,
    }
}

/// The first violation in an updated status.
pub(crate) fn check_status(row: &Resource, new: &Object, old: &Object, now: Timestamp) -> Option<FieldError> {
    match row.built_in_kind()? {
        "PodCertificateRequest" => pod_certificate::check_answer(new, old, now),
        _ => None,
    }
}
