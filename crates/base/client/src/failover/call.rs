//! Sends one request to several masters in turn, until one answers, a retry would be unsafe, or the
//! deadline passes.

use std::fmt::Write as _;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use tonic::{Request, Status};
use xebec_apimachinery::backoff::Backoff;
use xebec_apimachinery::error::{ApiError, Reason};

use crate::client::Client;
use crate::failover::master_link::PooledConnection;
use crate::failover::master_pool::Channel;
use crate::failover::request_failure::{RequestFailure, RequestOutcome};
use crate::server::Server;

/// Waits between rounds. In a round every master is tried once.
const FIRST_WAIT: Duration = Duration::from_millis(50);
const MAX_WAIT: Duration = Duration::from_millis(500);

/// When a request may be repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RetryPolicy {
    /// The request may be executed twice: a read, a dry run, or a write that names the version or
    /// object it is for.
    Always,
    /// Only if it was certainly not executed.
    IfNotExecuted,
}

impl RetryPolicy {
    fn allows(self, outcome: RequestOutcome) -> bool {
        match outcome {
            RequestOutcome::Decided => false,
            RequestOutcome::NotExecuted => true,
            RequestOutcome::Unknown => self == Self::Always,
        }
    }
}

/// A request with a timeout.
pub(crate) fn with_timeout<T>(message: T, timeout: Duration) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(timeout);
    request
}

/// The failures of one round, by server.
#[derive(Default)]
struct AttemptRound {
    attempts: Vec<FailedAttempt>,
}

struct FailedAttempt {
    server: Server,
    failure: RequestFailure,
}

impl AttemptRound {
    /// Whether authentication failed with every master, so that retries are pointless.
    fn is_unauthorized_everywhere(&self) -> bool {
        self.attempts.iter().all(|it| it.failure.error.reason == Reason::Unauthorized)
    }

    /// The error for the caller: the server's own if there is only one, else a summary of all.
    fn into_error(mut self) -> ApiError {
        let first = &self.attempts[0].failure;
        // Identical errors about one object, such as a lost node, are not failures of the masters.
        let all_identical =
            !first.error.details.is_empty() && self.attempts.iter().all(|it| it.failure.error == first.error);
        if (self.attempts.len() == 1 || all_identical)
            && !first.broken
            && first.error.reason != Reason::Timeout
        {
            return self.attempts.remove(0).failure.error;
        }
        let reason = self.attempts.last().map_or(Reason::ServiceUnavailable, |it| it.failure.error.reason);
        let mut message = "no master is available".to_owned();
        for (index, FailedAttempt { server, failure }) in self.attempts.iter().enumerate() {
            let separator = if index == 0 { ": " } else { "; " };
            let _ = write!(message, "{separator}{server}: {}", failure.error.message);
        }
        ApiError::new(reason, message)
    }
}

impl Client {
    /// Tries one master after the other until one answers, the request may not be repeated, or the
    /// deadline has passed.
    pub(crate) async fn call<T, F>(
        &self,
        policy: RetryPolicy,
        send: impl Fn(Channel, Duration) -> F,
    ) -> Result<T, ApiError>
    where
        F: Future<Output = Result<T, Status>>,
    {
        self.call_with_connection(policy, send).await.map(|(response, _)| response)
    }

    /// Also returns the connection that answered, for a stream that may fail later.
    pub(crate) async fn call_with_connection<T, F>(
        &self,
        policy: RetryPolicy,
        send: impl Fn(Channel, Duration) -> F,
    ) -> Result<(T, PooledConnection), ApiError>
    where
        F: Future<Output = Result<T, Status>>,
    {
        let deadline = Instant::now() + self.settings.deadline;
        let mut backoff = Backoff::new(FIRST_WAIT, MAX_WAIT);
        let mut round = AttemptRound::default();
        loop {
            let connection = self.pool.current();
            let failure = match self.attempt(&connection, deadline, &send).await {
                Ok(response) => return Ok((response, connection)),
                Err(failure) => failure,
            };
            // A master that decided a request works, whatever the decision.
            if failure.broken || failure.outcome != RequestOutcome::Decided {
                self.pool.mark_failed(&connection, failure.broken);
            }
            if !policy.allows(failure.outcome) {
                return Err(final_error(failure, connection.server()));
            }
            round.attempts.push(FailedAttempt { server: connection.server().clone(), failure });
            if round.attempts.len() >= self.pool.servers().len() {
                let wait = backoff.next_wait();
                if round.is_unauthorized_everywhere() || Instant::now() + wait >= deadline {
                    return Err(round.into_error());
                }
                round = AttemptRound::default();
                sleep(wait).await;
            }
        }
    }

    async fn attempt<T, F>(
        &self,
        connection: &PooledConnection,
        deadline: Instant,
        send: &impl Fn(Channel, Duration) -> F,
    ) -> Result<T, RequestFailure>
    where
        F: Future<Output = Result<T, Status>>,
    {
        let remaining = deadline.saturating_duration_since(Instant::now()).max(FIRST_WAIT);
        let time_limit = remaining.min(self.settings.attempt_timeout);
        let channel = timeout(time_limit, connection.channel()).await;
        let channel = channel.unwrap_or_else(|_| Err(RequestFailure::connect_timed_out()))?;
        match timeout(time_limit, send(channel, time_limit)).await {
            Ok(response) => response.map_err(|status| RequestFailure::from_status(&status)),
            Err(_) => Err(RequestFailure::timed_out()),
        }
    }
}

/// The server's decision, or an error that the outcome is unknown.
fn final_error(failure: RequestFailure, server: &Server) -> ApiError {
    if failure.outcome == RequestOutcome::Decided {
        return failure.error;
    }
    let message = format!(
        "{server}: {}: the request may or may not have taken effect; check before retrying",
        failure.error.message
    );
    ApiError::new(Reason::Timeout, message)
}
