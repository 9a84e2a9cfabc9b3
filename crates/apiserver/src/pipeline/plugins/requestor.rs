//! Sets the requesting user of a new CertificateSigningRequest, because signers rely on it. The
//! request's spec is immutable afterwards.

use serde_json::json;
use xebec_api::object::Object;

use crate::pipeline::AdmissionContext;

/// The spec fields that identify the user.
const USER_FIELDS: [&str; 4] = ["username", "uid", "groups", "extra"];

/// Sets the user of a new request, and restores the spec of a stored one.
pub(crate) fn record(admission: &AdmissionContext<'_>, new: &mut Object, old: Option<&Object>) {
    if admission.target.row.built_in_kind() != Some("CertificateSigningRequest") {
        return;
    }
    if let Some(spec) = old.and_then(|old| old.get(&["spec"])) {
        new.set(&["spec"], spec.clone());
        return;
    }
    for field in USER_FIELDS {
        new.remove(&["spec", field]);
    }
    let user = &admission.ctx.user;
    new.set(&["spec", "username"], user.name.as_str());
    new.set(&["spec", "groups"], json!(user.groups));
    if !user.uid.is_empty() {
        new.set(&["spec", "uid"], user.uid.as_str());
    }
    if !user.extra.is_empty() {
        new.set(&["spec", "extra"], json!(user.extra));
    }
}
