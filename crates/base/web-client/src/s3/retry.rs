//! When a failed request is repeated, and when it is given up.
//!
//! A server that has answered before gets minutes, since giving up would waste a whole backup or restore. An address at
//! which nobody has answered is probably wrong, and gets seconds.

use std::time::Duration;

use anyhow::{Result, bail};
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;
use tokio::time::{Instant, sleep};
use xebec_apimachinery::backoff::Backoff;

/// The longest that one attempt waits for the server, such as during the upload of a part.
pub(super) const MAX_SILENCE: Duration = Duration::from_secs(300);
/// A shorter trouble is not worth a report.
const QUIET_TIME: Duration = Duration::from_secs(5);

/// How long requests are repeated.
#[derive(Clone, Debug)]
pub struct RetryPolicy {
    pub(crate) waits: Backoff,
    /// How long an attempt waits for the server. It grows with each timeout, so that a slow server gets through.
    pub(crate) silences: Backoff,
    /// Counts from a request's first failure.
    pub(crate) patience: Duration,
    /// Replaces the patience until a server has answered, and counts from the request's start.
    pub(crate) first_contact: Duration,
    pub(crate) report: Option<fn(&str)>,
}

impl RetryPolicy {
    /// Five minutes, but only seconds while no server has answered at the address.
    pub const PATIENT: Self = Self {
        waits: Backoff::new(Duration::from_millis(250), Duration::from_secs(15)),
        silences: Backoff::new(Duration::from_secs(20), MAX_SILENCE),
        patience: Duration::from_secs(300),
        first_contact: Duration::from_secs(5),
        report: None,
    };

    /// Five minutes from the first request on. It is for a job whose target has worked before.
    pub const UNATTENDED: Self = Self { first_contact: Self::PATIENT.patience, ..Self::PATIENT };

    /// Ten seconds. It is for a person who waits, and whom no report can reach.
    pub const BRIEF: Self = Self { patience: Duration::from_secs(10), ..Self::PATIENT };

    /// Passes the cause of each further attempt to `report`, once a request has been held up for some seconds.
    #[must_use]
    pub const fn with_report(self, report: fn(&str)) -> Self {
        Self { report: Some(report), ..self }
    }

    /// The wait before the next attempt, or `None` to give up.
    fn plan_wait(&self, history: &FailureHistory, retry_after: Duration) -> Option<Duration> {
        let time_left = if history.has_answered {
            self.patience.saturating_sub(history.since_first_failure)
        } else {
            self.first_contact.saturating_sub(history.since_start)
        };
        let wait = self.waits.wait_after(history.failures).max(retry_after);
        (wait <= time_left).then_some(wait)
    }
}

struct FailureHistory {
    failures: u32,
    since_start: Duration,
    since_first_failure: Duration,
    has_answered: bool,
}

/// Why one attempt has failed.
pub(super) enum AttemptFailure {
    /// Another attempt would fail too.
    Final(anyhow::Error),
    /// The server has answered that it cannot serve the request now.
    Busy { cause: String, retry_after: Duration },
    /// There was no connection, or it has ended early.
    Broken(String),
    /// The server has sent nothing in time.
    Silent(String),
}

/// The attempts at one request.
pub(super) struct RequestAttempts<'a> {
    policy: &'a RetryPolicy,
    started_at: Instant,
    first_failure_at: Option<Instant>,
    failures: u32,
    timeouts: u32,
}

impl<'a> RequestAttempts<'a> {
    pub(super) fn begin(policy: &'a RetryPolicy) -> Self {
        Self { policy, started_at: Instant::now(), first_failure_at: None, failures: 0, timeouts: 0 }
    }

    /// How long the next attempt waits for the server.
    pub(super) fn silence_limit(&self) -> Duration {
        self.policy.silences.wait_after(self.timeouts.saturating_add(1))
    }

    /// Returns when the next attempt is due.
    ///
    /// # Errors
    /// The failure, if it is the last.
    pub(super) async fn wait_after(&mut self, failure: AttemptFailure, has_answered: bool) -> Result<()> {
        const CHECK_THE_WAY: &str = "check AWS_ENDPOINT_URL, the network, and that the server runs";
        let (cause, cure, retry_after) = match failure {
            AttemptFailure::Final(error) => return Err(error),
            AttemptFailure::Busy { cause, retry_after } => {
                (cause, "check the server, or try again later", retry_after)
            }
            AttemptFailure::Broken(cause) => (cause, CHECK_THE_WAY, Duration::ZERO),
            AttemptFailure::Silent(cause) => {
                self.timeouts += 1;
                (cause, CHECK_THE_WAY, Duration::ZERO)
            }
        };
        self.failures += 1;
        let history = FailureHistory {
            failures: self.failures,
            since_start: self.started_at.elapsed(),
            since_first_failure: self.first_failure_at.get_or_insert_with(Instant::now).elapsed(),
            has_answered,
        };
        let Some(wait) = self.policy.plan_wait(&history, retry_after) else { bail!("{cause}: {cure}") };
        if let Some(report) = self.policy.report
            && history.since_start + wait > QUIET_TIME
        {
            report(&format!("{cause}; trying again in {wait:.0?}"));
        }
        sleep(wait).await;
        Ok(())
    }
}

/// Reads the header `Retry-After`, which has seconds or a date. A date counts from the server's own `Date`, if it has
/// sent one, because the clocks may differ.
pub(super) fn parse_retry_after(value: &str, server_date: Option<&str>, now: Timestamp) -> Option<Duration> {
    if let Ok(seconds) = value.parse() {
        return Some(Duration::from_secs(seconds));
    }
    let parse_date = |text: &str| DateTimeParser::new().parse_timestamp(text).ok();
    let now = server_date.and_then(parse_date).unwrap_or(now);
    Some(Duration::from_secs(parse_date(value)?.as_second().saturating_sub(now.as_second()).try_into().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds until a request is given up whose attempts all fail at once.
    fn seconds_of_trying(policy: &RetryPolicy, has_answered: bool, retry_after_s: u64) -> u64 {
        let mut elapsed = Duration::ZERO;
        for failures in 1.. {
            let history =
                FailureHistory { failures, since_start: elapsed, since_first_failure: elapsed, has_answered };
            let Some(wait) = policy.plan_wait(&history, Duration::from_secs(retry_after_s)) else { break };
            elapsed += wait;
        }
        elapsed.as_secs()
    }

    #[test]
    fn a_known_server_gets_minutes_and_an_unknown_address_seconds() {
        let seconds = |policy| [true, false].map(|has_answered| seconds_of_trying(&policy, has_answered, 0));
        assert_eq!(seconds(RetryPolicy::PATIENT), [285, 3]);
        assert_eq!(seconds(RetryPolicy::UNATTENDED), [285, 285]);
        assert_eq!(seconds(RetryPolicy::BRIEF), [7, 3]);
    }

    #[test]
    fn the_servers_wait_counts_within_the_patience() {
        let seconds =
            [70, 300, 301, u64::MAX].map(|wait| seconds_of_trying(&RetryPolicy::PATIENT, true, wait));
        assert_eq!(seconds, [280, 300, 0, 0]);
    }

    #[test]
    fn a_long_first_attempt_uses_up_only_the_time_for_a_first_contact() {
        let is_repeated = [true, false].map(|has_answered| {
            let history = FailureHistory {
                failures: 1,
                since_start: MAX_SILENCE,
                since_first_failure: Duration::ZERO,
                has_answered,
            };
            RetryPolicy::PATIENT.plan_wait(&history, Duration::ZERO).is_some()
        });
        assert_eq!(is_repeated, [true, false]);
    }

    #[test]
    fn retry_after_has_seconds_or_a_date() {
        let now = "2026-03-01T04:05:00Z".parse().expect("a time");
        let seconds = |value, date| parse_retry_after(value, date, now).map(|wait| wait.as_secs());
        let date = "Sun, 01 Mar 2026 04:05:30 GMT";
        assert_eq!(seconds("12", None), Some(12));
        assert_eq!(seconds(date, None), Some(30));
        assert_eq!(seconds(date, Some("Sun, 01 Mar 2026 04:05:20 GMT")), Some(10));
        assert_eq!(seconds(date, Some("Sun, 01 Mar 2026 05:00:00 GMT")), None);
        assert_eq!([seconds("-1", None), seconds("soon", None)], [None; 2]);
    }
}
