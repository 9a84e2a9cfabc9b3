//! Maps API errors to gRPC statuses and back. The Kubernetes `Status` travels as JSON in a binary
//! trailer, so that no detail is lost.

use tonic::metadata::{BinaryMetadataValue, MetadataMap};
use tonic::{Code, Status};
use xebec_apimachinery::error::{ApiError, Reason};

/// The trailer that carries the Kubernetes `Status` object as JSON.
pub const STATUS_TRAILER: &str = "xebec-status-bin";

/// An error and its causes in one line, without repetitions.
#[must_use]
pub fn with_causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        let cause_text = cause.to_string();
        if !text.contains(&cause_text) {
            text.push_str(&format!(": {cause_text}"));
        }
        source = cause.source();
    }
    text
}

/// The gRPC code for a reason. The inverse is [`reason`].
#[must_use]
pub fn code(reason: Reason) -> Code {
    match reason {
        Reason::BadRequest
        | Reason::Invalid
        | Reason::MethodNotAllowed
        | Reason::NotAcceptable
        | Reason::RequestEntityTooLarge
        | Reason::UnsupportedMediaType => Code::InvalidArgument,
        Reason::Unauthorized => Code::Unauthenticated,
        Reason::Forbidden => Code::PermissionDenied,
        Reason::NotFound => Code::NotFound,
        Reason::AlreadyExists => Code::AlreadyExists,
        Reason::Conflict => Code::Aborted,
        Reason::Expired => Code::OutOfRange,
        Reason::Timeout => Code::DeadlineExceeded,
        Reason::TooManyRequests | Reason::InsufficientStorage => Code::ResourceExhausted,
        Reason::ServiceUnavailable => Code::Unavailable,
        Reason::InternalError => Code::Internal,
        Reason::NotImplemented => Code::Unimplemented,
    }
}

/// The closest reason for a gRPC code without a Kubernetes `Status`.
#[must_use]
pub fn reason(code: Code) -> Reason {
    match code {
        Code::InvalidArgument | Code::Unimplemented => Reason::BadRequest,
        Code::Unauthenticated => Reason::Unauthorized,
        Code::PermissionDenied => Reason::Forbidden,
        Code::NotFound => Reason::NotFound,
        Code::AlreadyExists => Reason::AlreadyExists,
        Code::Aborted | Code::FailedPrecondition => Reason::Conflict,
        Code::OutOfRange => Reason::Expired,
        Code::DeadlineExceeded => Reason::Timeout,
        Code::ResourceExhausted => Reason::TooManyRequests,
        Code::Unavailable => Reason::ServiceUnavailable,
        _ => Reason::InternalError,
    }
}

/// The limit for text in trailers, in bytes. Both ends accept 16 KiB of headers, and the text is
/// sent twice: encoded as the message and inside the JSON.
const MAX_TEXT_BYTES: usize = 2048;

/// Converts an API error to a gRPC status that contains the Kubernetes `Status`. Truncates long
/// texts, because oversized trailers break the connection.
#[must_use]
pub fn to_status(error: &ApiError) -> Status {
    let error = truncate_for_trailers(error);
    let mut metadata = MetadataMap::new();
    let json = error.to_status_json();
    metadata.insert_bin(STATUS_TRAILER, BinaryMetadataValue::from_bytes(&json));
    Status::with_metadata(code(error.reason), &error.message, metadata)
}

fn truncate_for_trailers(error: &ApiError) -> ApiError {
    let mut error = error.clone();
    truncate(&mut error.message, MAX_TEXT_BYTES);
    for detail in error.details.values_mut() {
        if let xebec_json::Value::String(text) = detail {
            let mut shortened = text.to_string();
            truncate(&mut shortened, MAX_TEXT_BYTES / 2);
            *text = shortened.into();
        }
    }
    let mut remaining_bytes = MAX_TEXT_BYTES;
    error.causes.retain_mut(|cause| {
        truncate(&mut cause.message, MAX_TEXT_BYTES / 4);
        truncate(&mut cause.field, MAX_TEXT_BYTES / 4);
        let size = cause.field.len() + cause.message.len() + cause.reason.len();
        let fits = size <= remaining_bytes;
        remaining_bytes -= if fits { size } else { remaining_bytes };
        fits
    });
    error
}

fn truncate(text: &mut String, max_bytes: usize) {
    if text.len() > max_bytes {
        text.truncate(text.floor_char_boundary(max_bytes - '…'.len_utf8()));
        text.push('…');
    }
}

/// Converts a gRPC status to an API error. Uses only the code and the message if there is no
/// Kubernetes `Status`.
#[must_use]
pub fn from_status(status: &Status) -> ApiError {
    status
        .metadata()
        .get_bin(STATUS_TRAILER)
        .and_then(|value| value.to_bytes().ok())
        .and_then(|json| ApiError::from_status_json(&json))
        .unwrap_or_else(|| ApiError::new(reason(status.code()), status.message()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use xebec_apimachinery::error::FieldError;

    #[test]
    fn every_reason_round_trips() {
        for reason in Reason::ALL {
            let mut error = ApiError::new(reason, "what happened");
            error.causes.push(FieldError::invalid("spec.replicas", "must not be negative"));
            assert_eq!(from_status(&to_status(&error)), error);
        }
    }

    #[test]
    fn a_long_error_fits_into_trailers() {
        let mut error = ApiError::new(Reason::Invalid, "é".repeat(100_000));
        error.causes = (0..1000).map(|n| FieldError::invalid(format!("f{n}"), "x".repeat(n))).collect();
        let status = to_status(&error);
        let json = status.metadata().get_bin(STATUS_TRAILER).expect("a trailer").to_bytes().expect("bytes");
        // Percent-encoding triples the message at worst, and base64 adds a third to the JSON.
        assert!(status.message().len() * 3 + json.len() * 4 / 3 < 15_000, "{}", json.len());
        let decoded = from_status(&status);
        assert!(decoded.message.ends_with('…') && !decoded.causes.is_empty());
        assert_eq!(decoded.reason, Reason::Invalid);
    }

    #[test]
    fn a_status_without_details_keeps_its_message() {
        let error = from_status(&Status::not_found("pods \"a\" not found"));
        assert_eq!(error, ApiError::new(Reason::NotFound, "pods \"a\" not found"));
    }
}
