//! Checks the content of a new CertificateSigningRequest, and keeps every verdict on it final.

use serde_json::Value;
use xebec_api::error::{ApiError, FieldError};
use xebec_api::object::{Object, list};
use xebec_api::time::rfc3339;
use xebec_files::pem;

use crate::certificate_request::{CertificateRequest, SIGNERS, decode_field};
use crate::pipeline::{AdmissionContext, forbidden};

const GROUP: &str = "certificates.k8s.io";
const KIND: &str = "CertificateSigningRequest";
const CONDITIONS: &[&str] = &["status", "conditions"];
const CERTIFICATE: &[&str] = &["status", "certificate"];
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
    let request = CertificateRequest::from_object(new)
        .map_err(|why| invalid(new, FieldError::invalid("spec.request", format!("Invalid value: {why}"))))?;
    let signer = new.text(&["spec", "signerName"]);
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

/// Checks a write to `approval` or `status`, and dates new verdicts.
pub(crate) fn admit_status(
    admission: &AdmissionContext<'_>,
    new: &mut Object,
    old: &Object,
) -> Result<(), ApiError> {
    if !is_signing_request(admission) {
        return Ok(());
    }
    check_verdicts(new, old, admission.target.subresource == "approval").map_err(|why| {
        invalid(new, FieldError::forbidden("status.conditions", format!("Forbidden: {why}")))
    })?;
    check_certificate(new, old).map_err(|why| {
        invalid(new, FieldError::forbidden("status.certificate", format!("Forbidden: {why}")))
    })?;
    let conditions = new.as_map_mut().get_mut("status").and_then(|status| status.get_mut("conditions"));
    for condition in conditions.and_then(Value::as_array_mut).into_iter().flatten() {
        for field in ["lastUpdateTime", "lastTransitionTime"] {
            if VERDICTS.iter().any(|verdict| condition["type"] == *verdict) && condition[field].is_null() {
                condition[field] = rfc3339(admission.now).into();
            }
        }
    }
    Ok(())
}

fn check_verdicts(new: &Object, old: &Object, is_approval: bool) -> Result<(), String> {
    let statuses = |object, verdict: &str| -> Vec<&Value> {
        list(object, CONDITIONS)
            .filter(|entry| entry["type"] == verdict)
            .map(|entry| &entry["status"])
            .collect()
    };
    for verdict in VERDICTS.into_iter().filter(|verdict| statuses(new, verdict) != statuses(old, verdict)) {
        if !statuses(old, verdict).is_empty() {
            return Err(format!("updates may not remove or change a condition of type {verdict:?}"));
        }
        if verdict != "Failed" && !is_approval {
            return Err(format!("only the subresource approval may add a condition of type {verdict:?}"));
        }
        if statuses(new, verdict) != ["True"] {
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
    match old.text(CERTIFICATE) {
        stored if stored == new.text(CERTIFICATE) => Ok(()),
        "" => pem::certificates(&decode_field(new, CERTIFICATE)).map(drop).map_err(|error| error.to_string()),
        _ => Err("updates may not modify existing certificate content".to_owned()),
    }
}

fn invalid(object: &Object, cause: FieldError) -> ApiError {
    ApiError::invalid(GROUP, KIND, object.name(), vec![cause])
}
