//! Authenticates gRPC requests and reads their deadline from the `grpc-timeout` header.

use std::time::Duration;

use http::HeaderMap;
use tonic::Request;
use xebec_apimachinery::error::{ApiError, Reason};

use crate::authentication::impersonation;
use crate::authentication::request_identity;
use crate::{ApiServer, RequestContext};

/// The maximum time reserved for sending the response.
const RESPONSE_MARGIN: Duration = Duration::from_millis(100);

/// The context of a request to any service of the client port: the one that the gate created, or
/// without a gate one from the request's credentials.
///
/// # Errors
/// `Unauthorized`, logged.
pub fn authenticate<T>(server: &ApiServer, request: &Request<T>) -> Result<RequestContext, ApiError> {
    if let Some(context) = request.extensions().get::<RequestContext>() {
        return Ok(context.clone());
    }
    let headers = request.metadata().as_ref();
    if impersonation::is_requested(headers) {
        return Err(ApiError::new(Reason::NotImplemented, "impersonation is not supported on this endpoint"));
    }
    request_identity::authenticate(server.authentication(), request.extensions(), headers, timeout(headers))
}

/// Like [`authenticate`], but only for the cluster's administrators.
///
/// # Errors
/// Also `Forbidden`, logged. It names the `action`.
pub fn authorize_admin<T>(
    server: &ApiServer,
    request: &Request<T>,
    action: &str,
) -> Result<RequestContext, ApiError> {
    let context = authenticate(server, request)?;
    if context.user.is_in("system:masters") {
        return Ok(context);
    }
    let message =
        format!("User {:?} may not {action}: only members of system:masters may", context.user.name);
    tracing::warn!("refused: {message}");
    Err(ApiError::new(Reason::Forbidden, message))
}

/// The time for processing the request. The client's deadline started earlier, so part of it is
/// reserved for the response: otherwise the client would not receive the error.
pub(super) fn timeout(headers: &HeaderMap) -> Option<Duration> {
    let whole = parse_timeout(headers)?;
    Some(whole - RESPONSE_MARGIN.min(whole / 10))
}

/// Parses `grpc-timeout`: digits and a unit.
fn parse_timeout(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get("grpc-timeout")?.to_str().ok()?;
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    if digits.len() > 8 {
        return None;
    }
    let count: u64 = digits.parse().ok()?;
    Some(match unit {
        "H" => Duration::from_secs(count * 3600),
        "M" => Duration::from_secs(count * 60),
        "S" => Duration::from_secs(count),
        "m" => Duration::from_millis(count),
        "u" => Duration::from_micros(count),
        "n" => Duration::from_nanos(count),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grpc_timeouts_are_parsed() {
        for (text, expected) in [
            ("5S", Some(Duration::from_secs(5))),
            ("250m", Some(Duration::from_millis(250))),
            ("1H", Some(Duration::from_secs(3600))),
            ("", None),
            ("S", None),
            ("5", None),
            ("123456789S", None),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert("grpc-timeout", text.parse().expect("ASCII"));
            assert_eq!(parse_timeout(&headers), expected, "{text}");
        }
    }

    #[test]
    fn part_of_the_timeout_is_reserved_for_the_response() {
        for (text, expected) in [("5S", 4900), ("250m", 225)] {
            let mut headers = HeaderMap::new();
            headers.insert("grpc-timeout", text.parse().expect("ASCII"));
            assert_eq!(timeout(&headers), Some(Duration::from_millis(expected)), "{text}");
        }
    }
}
