//! Requires the permission for a signer from whoever approves, signs or publishes in its name.

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_model::certificate_signing_request::spec::SIGNER_NAME;
use xebec_model::object::STATUS;

use crate::AccessRequest;
use crate::pipeline::{AdmissionContext, forbidden};

const GROUP: &str = "certificates.k8s.io";

/// Checks the verb `approve`, `sign` or `attest` on the signer or on `DOMAIN/*`.
pub(crate) fn check(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let target = admission.target;
    if target.row.group() != GROUP {
        return Ok(());
    }
    // All kinds of the group have the signer in the same place.
    let signer = SIGNER_NAME.get(new);
    let (verb, what) = match target.subresource.as_str() {
        "approval" => ("approve", "requests"),
        "status" if old.and_then(|old| STATUS.json(old)) != STATUS.json(new) => ("sign", "requests"),
        "" if target.row.kind() == "ClusterTrustBundle" && !signer.is_empty() => ("attest", "bundles"),
        _ => return Ok(()),
    };
    let allows = |name: &str| {
        let request = AccessRequest::new(verb, GROUP, "signers", "", name);
        admission.authorizer.allows(admission.state, &admission.ctx.user, &request)
    };
    if allows(signer) || signer.split_once('/').is_some_and(|(domain, _)| allows(&format!("{domain}/*"))) {
        return Ok(());
    }
    Err(forbidden(
        &target.row,
        new.name(),
        &format!("user not permitted to {verb} {what} with signerName {signer:?}"),
    ))
}
