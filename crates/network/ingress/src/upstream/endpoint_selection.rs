//! Selects the endpoint of a request: a random one first, then the next ones in order. Endpoints
//! that refused a connection recently come last.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use arc_swap::ArcSwapOption;
use http::StatusCode;
use tokio::time::Instant;
use xebec_ingress_routes::ErrorReason;
use xebec_traffic::IngressFault;

use super::endpoint_connections::{ConnectError, connect_timeout};
use super::exchange::ENDPOINT_TIMEOUT;

/// How long an endpoint that failed is tried last.
const SUSPECT_TIME: Duration = Duration::from_secs(5);
/// The maximum number of endpoints in the list.
const MAX_SUSPECTS: usize = 1024;

/// The maximum number of endpoints to try for one request.
const MAX_ATTEMPTS: usize = 4;

const CONNECTION_LIMIT_REACHED: ErrorReason = ErrorReason::new(
    StatusCode::SERVICE_UNAVAILABLE,
    "the ingress has reached its limit of connections to endpoints",
);
const HANDSHAKE_FAILED: ErrorReason =
    ErrorReason::new(StatusCode::BAD_GATEWAY, "the TLS handshake with the endpoint failed")
        .with_fault(IngressFault::HandshakeFailed);
const NO_READY_ENDPOINTS: ErrorReason =
    ErrorReason::new(StatusCode::SERVICE_UNAVAILABLE, "the service has no ready endpoints")
        .with_fault(IngressFault::NoEndpoints);
const CONNECT_FAILED: ErrorReason =
    ErrorReason::new(StatusCode::BAD_GATEWAY, "cannot connect to the endpoint")
        .with_fault(IngressFault::ConnectFailed);

/// Calls `connect` with an endpoint and a time limit, until one succeeds.
pub(crate) async fn try_endpoints<T, F: Future<Output = Result<T, ConnectError>>>(
    suspects: &SuspectEndpoints,
    endpoints: &[SocketAddr],
    start: usize,
    mut connect: impl FnMut(SocketAddr, Duration) -> F,
) -> Result<T, ErrorReason> {
    let mut failure = NO_READY_ENDPOINTS;
    for (attempt, remaining) in (0..endpoints.len().min(MAX_ATTEMPTS)).rev().enumerate() {
        let Some(endpoint) = suspects.choose(endpoints, start, attempt) else { break };
        let outcome = connect(endpoint, connect_timeout(remaining)).await;
        failure = match outcome.inspect_err(|error| tracing::debug!(%endpoint, %error, "cannot connect")) {
            Ok(connection) => return Ok(connection),
            Err(ConnectError::LimitReached) => return Err(CONNECTION_LIMIT_REACHED),
            Err(ConnectError::Timeout(_)) => ENDPOINT_TIMEOUT.with_fault(IngressFault::ConnectTimedOut),
            // The rule is more likely wrong than the endpoint, which other rules may use.
            Err(ConnectError::Tls(_)) => return Err(HANDSHAKE_FAILED),
            Err(_) => CONNECT_FAILED,
        };
        suspects.add(endpoint, Instant::now());
    }
    Err(failure)
}

/// Endpoints that refused a connection recently.
#[derive(Debug, Default)]
pub(crate) struct SuspectEndpoints {
    until: RwLock<HashMap<SocketAddr, Instant>>,
    /// When the last entry expires. From then on, requests do not take the lock.
    last_expiry: ArcSwapOption<Instant>,
}

impl SuspectEndpoints {
    /// Adds an endpoint after a failed connect.
    pub(crate) fn add(&self, endpoint: SocketAddr, now: Instant) {
        let mut until = self.until.write().unwrap_or_else(PoisonError::into_inner);
        until.retain(|_, until| *until > now);
        // The new entry must fit, or its request would try the same endpoint again.
        if until.len() >= MAX_SUSPECTS
            && let Some((&oldest, _)) = until.iter().min_by_key(|(_, until)| **until)
        {
            until.remove(&oldest);
        }
        until.insert(endpoint, now + SUSPECT_TIME);
        self.last_expiry.store(Some(Arc::new(now + SUSPECT_TIME)));
    }

    fn contains(&self, endpoint: &SocketAddr, now: Instant) -> bool {
        let until = self.until.read().unwrap_or_else(PoisonError::into_inner);
        until.get(endpoint).is_some_and(|until| *until > now)
    }

    /// Selects the endpoint for an attempt, counted from 0. `random_start` is a random number that is the
    /// same for all attempts of a request. Returns `None` if there are no endpoints.
    pub(crate) fn choose(
        &self,
        endpoints: &[SocketAddr],
        random_start: usize,
        attempt: usize,
    ) -> Option<SocketAddr> {
        let endpoint_at = |step: usize| endpoints[random_start.wrapping_add(step) % endpoints.len()];
        if endpoints.is_empty() {
            return None;
        }
        if self.last_expiry.load().as_deref().is_none_or(|expiry| *expiry <= Instant::now()) {
            return Some(endpoint_at(attempt));
        }
        let now = Instant::now();
        // A failed attempt marks its endpoint as suspect, so the first healthy one is still
        // untried.
        let healthy = (0..endpoints.len()).map(endpoint_at).find(|endpoint| !self.contains(endpoint, now));
        Some(healthy.unwrap_or_else(|| endpoint_at(attempt)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn endpoints() -> Vec<SocketAddr> {
        [1, 2, 3].map(|last| SocketAddr::from(([10, 42, 0, last], 80))).to_vec()
    }

    #[test]
    fn a_full_list_takes_the_newest_suspect() {
        let suspects = SuspectEndpoints::default();
        let now = Instant::now();
        let endpoint = |port| SocketAddr::from(([192, 0, 2, 1], port));
        (0..=1100).for_each(|port| suspects.add(endpoint(port), now));
        assert!(suspects.contains(&endpoint(1100), now));
        assert_eq!(suspects.until.read().expect("not poisoned").len(), MAX_SUSPECTS);
    }

    #[tokio::test(start_paused = true)]
    async fn suspects_are_tried_last_until_they_expire() {
        let suspects = SuspectEndpoints::default();
        let all = endpoints();
        let choose = |random_start, attempt| suspects.choose(&all, random_start, attempt);
        assert_eq!([choose(0, 0), choose(1, 0), choose(5, 1)], [Some(all[0]), Some(all[1]), Some(all[0])]);
        suspects.add(all[1], Instant::now());
        assert_eq!([choose(1, 0), choose(0, 0)], [Some(all[2]), Some(all[0])]);
        suspects.add(all[0], Instant::now());
        suspects.add(all[2], Instant::now());
        let tried: Vec<_> = (0..3).map(|attempt| choose(1, attempt)).collect();
        assert_eq!(tried, [Some(all[1]), Some(all[2]), Some(all[0])], "if all are suspect, each is tried");
        tokio::time::advance(SUSPECT_TIME).await;
        assert_eq!(choose(1, 0), Some(all[1]));
        assert_eq!(suspects.choose(&[], 1, 0), None);
    }

    #[tokio::test(start_paused = true)]
    async fn the_list_of_suspects_is_bounded() {
        let suspects = SuspectEndpoints::default();
        for port in 1..=u16::try_from(2 * MAX_SUSPECTS).expect("the value fits") {
            suspects.add(SocketAddr::from(([10, 42, 0, 1], port)), Instant::now());
        }
        assert_eq!(suspects.until.read().expect("lock is not poisoned").len(), MAX_SUSPECTS);
    }
}
