//! Checks the content of a new CertificateSigningRequest, and keeps every verdict on it final.

use xebec_apimachinery::error::{ApiError, FieldError};
use xebec_apimachinery::object::Object;
use xebec_files::pem;
use xebec_json::Value;
use xebec_model::certificate_signing_request::spec;
use xebec_model::certificate_signing_request::status::{CERTIFICATE, CONDITIONS};
use xebec_model::{ConditionStatus, condition};

use crate::certificate_request::{CertificateRequest, SIGNERS, decode_field};
use crate::pipeline::{AdmissionContext, forbidden};

const GROUP: &str = "certificates.k8s.io";
const KIND: &str = "CertificateSigningRequest";
const VERDICTS: [&str; 3] = ["Approved", "Denied", "Failed"];

fn is_signing_request(admission: &AdmissionContext<'_>) -> bool {
    (admission.target.row.group(), admission.target.row.kind()) == (GROUP, KIND)
}

/// Refuses a request that is unreadable, or that asks the masters for a reserved group. A node may ask
/// only for its own identity.
pub(crate) fn check(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    if old.is_some() || !is_signing_request(admission) {
        return Ok(());
    }
    let request = CertificateRequest::from_object(new).map_err(|why| {
        invalid(new, FieldError::invalid(spec::REQUEST.to_string(), format!("Invalid value: {why}")))
    })?;
    let signer = spec::SIGNER_NAME.get(new);
    if !SIGNERS.contains(&signer) {
        return Ok(());
    }
    let detail = if let Some(group) = request.reserved_group() {
        format!("use of {signer} signer with {group} group is not allowed")
    } else if let Some(node) = admission.ctx.user.node()
        && (request.subject.node() != Some(node) || request.subject.groups.len() != 1)
    {
        // Administrators approve the requests of nodes routinely, and a list does not show the subject.
        format!("spec.request: can only create a node CSR with CN=system:node:{node} and O=system:nodes")
    } else {
        return Ok(());
    };
    Err(forbidden(&admission.target.row, new.name(), &detail))
}

/// Checks a write to `approval` or `status`, and dates new conditions.
pub(crate) fn admit_status(
    admission: &AdmissionContext<'_>,
    new: &mut Object,
    old: &Object,
) -> Result<(), ApiError> {
    if !is_signing_request(admission) {
        return Ok(());
    }
    check_verdicts(new, old, admission.target.subresource == "approval").map_err(|why| {
        invalid(new, FieldError::forbidden(CONDITIONS.to_string(), format!("Forbidden: {why}")))
    })?;
    check_certificate(new, old).map_err(|why| {
        invalid(new, FieldError::forbidden(CERTIFICATE.to_string(), format!("Forbidden: {why}")))
    })?;
    for entry in CONDITIONS.items_mut(new) {
        condition::LAST_UPDATE_TIME.set_default(entry, admission.now);
        condition::LAST_TRANSITION_TIME.set_default(entry, admission.now);
    }
    Ok(())
}

fn check_verdicts(new: &Object, old: &Object, is_approval: bool) -> Result<(), String> {
    let statuses = |object, verdict: &str| -> Vec<&Value> {
        let entries = CONDITIONS.get(object).filter(|entry| condition::TYPE.get(entry) == verdict);
        entries.map(|entry| condition::STATUS.untyped().get(entry)).collect()
    };
    for verdict in VERDICTS.into_iter().filter(|verdict| statuses(new, verdict) != statuses(old, verdict)) {
        if !statuses(old, verdict).is_empty() {
            return Err(format!("updates may not remove or change a condition of type {verdict:?}"));
        }
        if verdict != "Failed" && !is_approval {
            return Err(format!("only the subresource approval may add a condition of type {verdict:?}"));
        }
        if statuses(new, verdict) != [ConditionStatus::True.as_str()] {
            return Err(format!(
                "a condition of type {verdict:?} must appear once, with the status \"True\""
            ));
        }
        if !statuses(new, "Approved").is_empty() && !statuses(new, "Denied").is_empty() {
            return Err("Approved and Denied conditions are mutually exclusive".to_owned());
        }
    }
    Ok(())
}

fn check_certificate(new: &Object, old: &Object) -> Result<(), String> {
    match CERTIFICATE.text(old) {
        stored if stored == CERTIFICATE.text(new) => Ok(()),
        "" => pem::certificates(&decode_field(new, CERTIFICATE)).map(drop).map_err(|error| error.to_string()),
        _ => Err("updates may not modify existing certificate content".to_owned()),
    }
}

fn invalid(object: &Object, cause: FieldError) -> ApiError {
    ApiError::invalid(GROUP, KIND, object.name(), vec![cause])
}
