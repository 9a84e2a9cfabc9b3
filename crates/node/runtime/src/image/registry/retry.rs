//! Classifies failed requests, and decides whether and when to repeat them.
//!
//! Retries here bridge seconds. The agent's back-off handles longer outages.

use std::error::Error;
use std::io;
use std::time::Duration;

use reqwest::StatusCode;
use url::Url;
use xebec_apimachinery::backoff::Backoff;
use xebec_transport::handshake_failure;

use super::endpoint::server_address;
use crate::image::{PullError, PullErrorKind};

/// Retries in a row without progress.
const MAX_RETRIES: u32 = 4;
/// A longer `Retry-After` fails the pull.
const MAX_DELAY: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Copy)]
pub(in crate::image) struct RetryPolicy {
    /// Doubles with each retry.
    pub(in crate::image) first_delay: Duration,
    /// How long a server may send nothing.
    pub(in crate::image) stall_timeout: Duration,
}

impl Default for RetryPolicy {
    fn default() -> RetryPolicy {
        RetryPolicy { first_delay: Duration::from_millis(500), stall_timeout: Duration::from_secs(60) }
    }
}

impl RetryPolicy {
    /// Waits for the next attempt and counts it, or returns the error if there is none.
    pub(super) async fn back_off(self, retries: &mut u32, failure: RequestFailure) -> Result<(), PullError> {
        let Some(delay) = self.delay(*retries, &failure) else { return Err(failure.error) };
        tracing::debug!(error = %failure.error, ?delay, "retrying a registry request");
        *retries += 1;
        tokio::time::sleep(delay).await;
        Ok(())
    }

    fn delay(self, retries: u32, failure: &RequestFailure) -> Option<Duration> {
        let backoff = Backoff::new(self.first_delay, Duration::MAX);
        let delay = failure.retry_after?.max(backoff.wait_after(retries + 1));
        (retries < MAX_RETRIES && delay <= MAX_DELAY).then_some(delay)
    }
}

#[derive(Debug)]
pub(super) struct RequestFailure {
    pub(super) error: PullError,
    /// The minimum delay before a retry. `None` if a retry cannot help.
    pub(super) retry_after: Option<Duration>,
}

impl RequestFailure {
    pub(super) fn permanent(kind: PullErrorKind, message: impl Into<String>) -> RequestFailure {
        RequestFailure { error: PullError::new(kind, message), retry_after: None }
    }

    pub(super) fn from_status(status: StatusCode, retry_after: Duration, message: String) -> RequestFailure {
        let (kind, is_transient) = match status {
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => (PullErrorKind::Credentials, false),
            StatusCode::NOT_FOUND => (PullErrorKind::NotFound, false),
            StatusCode::TOO_MANY_REQUESTS => (PullErrorKind::RateLimit, true),
            _ => (PullErrorKind::Network, status.is_server_error() || status == StatusCode::REQUEST_TIMEOUT),
        };
        RequestFailure {
            error: PullError::new(kind, message),
            retry_after: is_transient.then_some(retry_after),
        }
    }

    pub(super) fn from_transport(url: &Url, error: reqwest::Error) -> RequestFailure {
        let server = server_address(url);
        let error = error.without_url();
        let cause = root_cause(&error);
        if is_plain_http(&error) {
            let advice = format!("for plain HTTP, add \"http://{server}\" to the endpoints of its mirrors");
            Self::permanent(PullErrorKind::Certificate, format!("{server} does not speak TLS: {advice}"))
        } else if let Some(cause) = cause.downcast_ref() {
            let ca_setting = format!("configs.\"{server}\".tls.ca_file of the node's registry settings");
            let message = format!("{server}: {}", handshake_failure::describe(cause, &ca_setting));
            Self::permanent(PullErrorKind::Certificate, message)
        } else {
            let cause = if error.is_timeout() { "timed out".to_owned() } else { cause.to_string() };
            let error = PullError::new(PullErrorKind::Network, format!("{server}: {cause}"));
            RequestFailure { error, retry_after: Some(Duration::ZERO) }
        }
    }
}

/// Whether a server answered the TLS handshake with something other than TLS.
pub(super) fn is_plain_http(error: &reqwest::Error) -> bool {
    matches!(root_cause(error).downcast_ref(), Some(rustls::Error::InvalidMessage(_)))
}

fn root_cause<'a>(error: &'a (dyn Error + 'static)) -> &'a (dyn Error + 'static) {
    // `io::Error::source` skips the error that it wraps.
    match error.downcast_ref().and_then(io::Error::get_ref) {
        Some(wrapped) => root_cause(wrapped),
        None => error.source().map_or(error, root_cause),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn delays_ms(status: StatusCode, retry_after_secs: u64) -> Vec<u128> {
        let failure =
            RequestFailure::from_status(status, Duration::from_secs(retry_after_secs), String::new());
        (0..)
            .map_while(|retries| Some(RetryPolicy::default().delay(retries, &failure)?.as_millis()))
            .collect()
    }

    #[test]
    fn delays_double_and_respect_retry_after() {
        assert_eq!(delays_ms(StatusCode::SERVICE_UNAVAILABLE, 0), [500, 1000, 2000, 4000]);
        assert_eq!(delays_ms(StatusCode::TOO_MANY_REQUESTS, 3), [3000, 3000, 3000, 4000]);
        assert!(delays_ms(StatusCode::TOO_MANY_REQUESTS, u64::MAX).is_empty());
        assert!(delays_ms(StatusCode::NOT_FOUND, 0).is_empty());
    }
}
