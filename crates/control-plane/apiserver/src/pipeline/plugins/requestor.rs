//! Sets the requesting user of a new CertificateSigningRequest, because signers rely on it. The
//! request's spec is immutable afterwards.

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::certificate_signing_request::{SPEC, spec};

use crate::pipeline::AdmissionContext;

/// Sets the user of a new request, and restores the spec of a stored one.
pub(crate) fn record(admission: &AdmissionContext<'_>, new: &mut Object, old: Option<&Object>) {
    if admission.target.row.built_in_kind() != Some("CertificateSigningRequest") {
        return;
    }
    if let Some(spec) = old.and_then(|old| SPEC.find(old)) {
        SPEC.set(new, spec);
        return;
    }
    let user = &admission.ctx.user;
    spec::USERNAME.set(new, &user.name);
    spec::GROUPS.set(new, json!(user.groups));
    spec::UID.set_or_omit(new, &user.uid);
    spec::EXTRA.set_or_omit(new, json!(user.extra));
}
