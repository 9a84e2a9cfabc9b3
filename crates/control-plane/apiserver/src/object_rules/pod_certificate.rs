//! The content of a PodCertificateRequest: the sender has the key, and the signer's answer is final and fits
//! the request. Nodes mount an answer without checking it again.

use jiff::{SignedDuration, Timestamp};
use x509_parser::error::X509Error;
use x509_parser::prelude::{FromDer as _, X509CertificationRequest};
use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_files::pem;
use xebec_model::field::{Field, Json, Time};
use xebec_model::pod_certificate_request::spec::{MAX_EXPIRATION_SECONDS, STUB_PKCS10_REQUEST};
use xebec_model::pod_certificate_request::status::{
    BEGIN_REFRESH_AT, CERTIFICATE_CHAIN, CONDITIONS, NOT_AFTER, NOT_BEFORE,
};
use xebec_model::{ConditionStatus, condition, object};

use crate::certificate_request::decode_field;

const MAX_STUB_BYTES: usize = 10 << 10;
const MAX_CHAIN_BYTES: usize = 100 << 10;
const MIN_LIFETIME_SECONDS: i64 = 3600;
/// The least distance of the renewal from both ends of the certificate's life.
const REFRESH_MARGIN: SignedDuration = SignedDuration::from_mins(10);
const MAX_CLOCK_SKEW: SignedDuration = SignedDuration::from_mins(5);
const ANSWER_FIELDS: [Field<Object, Json>; 4] =
    [CERTIFICATE_CHAIN.untyped(), NOT_BEFORE.untyped(), NOT_AFTER.untyped(), BEGIN_REFRESH_AT.untyped()];

/// The name of a field of the status, and what is wrong with it.
type StatusDefect = (&'static str, &'static str);

/// The violation in a new request.
pub(super) fn check_request(request: &Object) -> Option<FieldError> {
    let stub = decode_field(request, STUB_PKCS10_REQUEST);
    // The kind's own rules report a missing one.
    if stub.is_empty() {
        return None;
    }
    let detail = check_stub(&stub).err()?;
    Some(FieldError::invalid(STUB_PKCS10_REQUEST.to_string(), format!("Invalid value: {detail}")))
}

/// The violation in a changed status.
pub(super) fn check_answer(new: &Object, old: &Object, now: Timestamp) -> Option<FieldError> {
    if object::STATUS.json(new) == object::STATUS.json(old) {
        return None;
    }
    let (field, detail) = check_status(new, old, now).err()?;
    Some(FieldError::invalid(format!("status.{field}"), format!("Invalid value: {detail}")))
}

fn check_stub(stub: &[u8]) -> Result<(), &'static str> {
    if stub.len() > MAX_STUB_BYTES {
        return Err("may not be more than 10240 bytes");
    }
    let (_, request) = X509CertificationRequest::from_der(stub).or(Err("must be a valid PKCS#10 CSR"))?;
    request.verify_signature().map_err(|error| match error {
        X509Error::SignatureUnsupportedAlgorithm => "the key must be RSA, Ed25519, or ECDSA on P256 or P384",
        _ => "invalid signature",
    })
}

fn check_status(new: &Object, old: &Object, now: Timestamp) -> Result<(), StatusDefect> {
    if !CONDITIONS.get(old).is_empty() {
        return Err((
            CONDITIONS.name(),
            "the status is immutable after the request is issued, denied, or failed",
        ));
    }
    let verdict = match CONDITIONS.get(new).collect::<Vec<_>>()[..] {
        [only] if condition::STATUS.is(only, ConditionStatus::True) => condition::TYPE.find(only),
        _ => None,
    };
    match verdict {
        Some("Issued") => check_certificate(new).and_then(|()| check_fresh(new, now)),
        Some("Denied" | "Failed") => {
            let given = ANSWER_FIELDS.into_iter().find(|field| !field.text(new).is_empty());
            given.map_or(Ok(()), |field| {
                Err((field.name(), "must be empty when denying or failing the request"))
            })
        }
        _ => Err((CONDITIONS.name(), "must be one true condition of the type Issued, Denied or Failed")),
    }
}

fn check_certificate(request: &Object) -> Result<(), StatusDefect> {
    const DAMAGED: StatusDefect =
        (CERTIFICATE_CHAIN.name(), "must be at most 102400 bytes of X.509 certificates in PEM");
    let text = Some(CERTIFICATE_CHAIN.get(request)).filter(|text| text.len() <= MAX_CHAIN_BYTES);
    let chain = text.and_then(|text| pem::certificates(text.as_bytes()).ok()).ok_or(DAMAGED)?;
    let parsed = chain.iter().map(|der| x509_parser::parse_x509_certificate(der).map(|(_, parsed)| parsed));
    let parsed = parsed.collect::<Result<Vec<_>, _>>().or(Err(DAMAGED))?;
    let leaf = parsed.first().ok_or(DAMAGED)?;
    let stub = decode_field(request, STUB_PKCS10_REQUEST);
    let requested = X509CertificationRequest::from_der(&stub).ok();
    if requested
        .is_none_or(|(_, stub)| stub.certification_request_info.subject_pki.raw != leaf.public_key().raw)
    {
        return Err((
            CERTIFICATE_CHAIN.name(),
            "leaf certificate was not issued to the requested public key",
        ));
    }
    check_times(request, leaf.validity().not_before.timestamp(), leaf.validity().not_after.timestamp())
}

/// A node would renew a backdated certificate again and again.
fn check_fresh(request: &Object, now: Timestamp) -> Result<(), StatusDefect> {
    let begin = NOT_BEFORE.find(request);
    if begin.is_none_or(|begin| begin.duration_since(now).abs() > MAX_CLOCK_SKEW) {
        return Err((NOT_BEFORE.name(), "must be within 5 minutes of the API server's time"));
    }
    Ok(())
}

/// Compares the status with the validity of the leaf certificate, which is in Unix seconds.
fn check_times(request: &Object, not_before: i64, not_after: i64) -> Result<(), StatusDefect> {
    let read_copy = |field: Field<Object, Time>, seconds| -> Result<Timestamp, StatusDefect> {
        let copy = field.find(request).filter(|time| time.as_second() == seconds);
        copy.ok_or((field.name(), "must be the time that the leaf certificate has"))
    };
    let begin = read_copy(NOT_BEFORE, not_before)?;
    let end = read_copy(NOT_AFTER, not_after)?;
    let max_seconds = MAX_EXPIRATION_SECONDS.find(request).unwrap_or(i64::MAX);
    if !(MIN_LIFETIME_SECONDS..=max_seconds).contains(&(not_after - not_before)) {
        return Err((
            CERTIFICATE_CHAIN.name(),
            "the lifetime must be from 1 hour to spec.maxExpirationSeconds",
        ));
    }
    let margin =
        BEGIN_REFRESH_AT.find(request).map(|at| at.duration_since(begin).min(end.duration_since(at)));
    if margin.is_none_or(|margin| margin < REFRESH_MARGIN) {
        return Err((
            BEGIN_REFRESH_AT.name(),
            "must be at least 10 minutes after notBefore and before notAfter",
        ));
    }
    Ok(())
}
