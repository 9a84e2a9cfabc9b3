//! Classifies failed attempts: whether the request was not executed, may have been executed, or was
//! decided by the server. All retry decisions depend on this.

use std::error::Error;

use tonic::{Code, ConnectError, Status};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_transport::error::{STATUS_TRAILER, from_status};

/// What is known about a failed request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestOutcome {
    /// The server has decided. A retry would get the same result.
    Decided,
    /// The request was certainly not executed. It may be repeated.
    NotExecuted,
    /// The request may have been executed. Only repeatable requests may be sent again.
    Unknown,
}

/// A failed attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RequestFailure {
    pub(crate) error: ApiError,
    pub(crate) outcome: RequestOutcome,
    /// Whether the connection is unusable.
    pub(crate) broken: bool,
}

/// Why a call on a [`crate::Channel`] has failed, with the causes that the status's own message leaves out.
#[must_use]
pub fn call_error(status: &Status) -> ApiError {
    RequestFailure::from_status(status).error
}

impl RequestFailure {
    /// Classifies a status, which comes from the server or from the transport.
    pub(crate) fn from_status(status: &Status) -> Self {
        if status.metadata().get_bin(STATUS_TRAILER).is_some() {
            let error = from_status(status);
            let outcome = match error.reason {
                Reason::ServiceUnavailable | Reason::TooManyRequests => RequestOutcome::NotExecuted,
                Reason::Timeout => RequestOutcome::Unknown,
                _ => RequestOutcome::Decided,
            };
            return Self { error, outcome, broken: false };
        }
        match status.source() {
            Some(source) => Self::from_transport_error(source),
            None => Self::from_plain_status(status),
        }
    }

    /// The connection was not established.
    pub(crate) fn from_connect_error(error: &(dyn Error + 'static)) -> Self {
        let text = error_text(error);
        let reason =
            if is_certificate_error(&text) { Reason::Unauthorized } else { Reason::ServiceUnavailable };
        Self { error: ApiError::new(reason, text), outcome: RequestOutcome::NotExecuted, broken: true }
    }

    /// There was no response in time.
    pub(crate) fn timed_out() -> Self {
        let error = ApiError::new(Reason::Timeout, "timed out waiting for a response");
        Self { error, outcome: RequestOutcome::Unknown, broken: false }
    }

    /// There was no connection in time.
    pub(crate) fn connect_timed_out() -> Self {
        let error = ApiError::new(Reason::ServiceUnavailable, "timed out connecting");
        Self { error, outcome: RequestOutcome::NotExecuted, broken: true }
    }

    fn from_transport_error(source: &(dyn Error + 'static)) -> Self {
        if causes(source).any(|error| error.is::<ConnectError>()) {
            return Self::from_connect_error(source);
        }
        if causes(source).any(is_unprocessed) {
            let error = ApiError::new(Reason::ServiceUnavailable, error_text(source));
            return Self { error, outcome: RequestOutcome::NotExecuted, broken: true };
        }
        let text = error_text(source);
        // In TLS 1.3 the server rejects a client certificate after the handshake.
        if text.contains("received fatal alert") {
            let message = format!("the server rejected the client certificate: {text}");
            let error = ApiError::new(Reason::Unauthorized, message);
            return Self { error, outcome: RequestOutcome::Decided, broken: true };
        }
        let error = ApiError::new(Reason::ServiceUnavailable, text);
        Self { error, outcome: RequestOutcome::Unknown, broken: true }
    }

    fn from_plain_status(status: &Status) -> Self {
        let outcome = match status.code() {
            Code::Unavailable | Code::Cancelled | Code::DeadlineExceeded => RequestOutcome::Unknown,
            _ => RequestOutcome::Decided,
        };
        Self { error: from_status(status), outcome, broken: status.code() == Code::Unavailable }
    }
}

/// Whether the request was not processed: the connection closed before it was sent, or the server
/// reports that it did not read it (RFC 9113, section 8.7), as a master does that shuts down.
fn is_unprocessed(error: &(dyn Error + 'static)) -> bool {
    let is_unsent = error.downcast_ref::<hyper::Error>().is_some_and(hyper::Error::is_canceled);
    let is_refused = error.downcast_ref::<h2::Error>().is_some_and(|error| {
        error.reason() == Some(h2::Reason::REFUSED_STREAM) || error.is_go_away() && error.is_remote()
    });
    is_unsent || is_refused
}

/// Whether one side rejects the other's certificate, which waiting does not change.
fn is_certificate_error(text: &str) -> bool {
    text.contains("invalid peer certificate") || text.contains("received fatal alert")
}

fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&error| error.source())
}

/// Formats the chain of causes in one line, without repetitions.
pub(crate) fn error_text(error: &(dyn Error + 'static)) -> String {
    let mut line = String::new();
    for error in causes(error) {
        let text = error.to_string();
        if line.contains(&text) {
            continue;
        }
        if !line.is_empty() {
            line.push_str(": ");
        }
        line.push_str(&text);
    }
    if line.is_empty() { "the connection was lost".to_owned() } else { line }
}

#[cfg(test)]
mod tests {
    use xebec_transport::error::to_status;

    use super::*;

    fn outcome(reason: Reason) -> RequestOutcome {
        RequestFailure::from_status(&to_status(&ApiError::new(reason, "test error"))).outcome
    }

    #[test]
    fn the_servers_reason_decides_about_retries() {
        assert_eq!(outcome(Reason::ServiceUnavailable), RequestOutcome::NotExecuted);
        assert_eq!(outcome(Reason::TooManyRequests), RequestOutcome::NotExecuted);
        assert_eq!(outcome(Reason::Timeout), RequestOutcome::Unknown);
        assert_eq!(outcome(Reason::NotFound), RequestOutcome::Decided);
        assert_eq!(outcome(Reason::InternalError), RequestOutcome::Decided);
    }

    #[test]
    fn a_missing_response_has_an_unknown_outcome() {
        assert_eq!(
            RequestFailure::from_status(&Status::unavailable("going away")).outcome,
            RequestOutcome::Unknown
        );
        assert_eq!(
            RequestFailure::from_status(&Status::unimplemented("what?")).outcome,
            RequestOutcome::Decided
        );
    }

    #[test]
    fn unread_requests_were_not_executed() {
        let outcome = |reason: h2::Reason| {
            RequestFailure::from_status(&Status::from_error(Box::new(h2::Error::from(reason)))).outcome
        };
        assert_eq!(outcome(h2::Reason::REFUSED_STREAM), RequestOutcome::NotExecuted);
        assert_eq!(outcome(h2::Reason::CANCEL), RequestOutcome::Unknown);
    }

    #[test]
    fn causes_are_formatted_in_one_line() {
        let refused = std::io::Error::from(std::io::ErrorKind::ConnectionRefused);
        assert_eq!(error_text(&ConnectError(Box::new(refused))), "connection refused");
    }
}
