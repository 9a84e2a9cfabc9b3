//! Finds the connections and requests that fail now, and the outcome that most of the failures had.

use crate::failure_span::AttemptHistory;
use crate::{ConnectionKey, FailureSpan, RequestKey, RequestOutcome, Series, Tally};

/// A client's mistake is taken for the server's only after this many requests without a success.
const MIN_REJECTED_REQUESTS: u64 = 3;

/// The connections of one caller to one port, of which too many fail.
pub struct FailingConnections<'a> {
    /// The key with the usual outcome of the failures.
    pub key: &'a ConnectionKey,
    /// How many have failed, and when.
    pub span: FailureSpan,
}

impl<'a> FailingConnections<'a> {
    /// Judges each caller and port among sorted series, by their points after `since`.
    pub fn find(all: &'a [Series<ConnectionKey, Tally>], since: u32) -> impl Iterator<Item = Self> {
        all.chunk_by(|one, next| one.key.has_same_ends(&next.key)).filter_map(move |call| {
            let (key, span) = judge(call, since, |key| key.outcome.is_failure())?;
            Some(Self { key, span })
        })
    }
}

/// The requests of one route to one Service, of which too many fail.
pub struct FailingRequests<'a> {
    /// The key with the usual outcome of the failures.
    pub key: &'a RequestKey,
    /// How many have failed, and when.
    pub span: FailureSpan,
}

impl<'a> FailingRequests<'a> {
    /// Judges the series of one route and Service, by their points after `since`.
    ///
    /// Statuses such as 404 are everyday answers. They count as failures only if the program gives no other.
    #[must_use]
    pub fn find(route: &'a [Series<RequestKey, Tally>], since: u32) -> Option<Self> {
        if let Some((key, span)) = judge(route, since, |key| key.outcome.is_failure()) {
            return Some(Self { key, span });
        }
        let mut answered =
            route.iter().filter(|it| it.key.outcome.fault.is_none() && !it.points_after(since).is_empty());
        if !answered.all(|series| is_rejection(series.key.outcome)) {
            return None;
        }
        let (key, span) = judge(route, since, |key| is_rejection(key.outcome))?;
        // A person who tries a site that hangs, or that expects TLS, does so once.
        let is_plain = matches!(key.outcome.status, 400 | RequestOutcome::ABANDONED);
        (is_plain || span.failed >= MIN_REJECTED_REQUESTS).then_some(Self { key, span })
    }
}

/// Whether the program has rejected the request, or has kept the client waiting until it left.
fn is_rejection(outcome: RequestOutcome) -> bool {
    outcome.fault.is_none() && matches!(outcome.status, 400 | 403 | 404 | RequestOutcome::ABANDONED)
}

fn judge<K>(
    all: &[Series<K, Tally>],
    since: u32,
    is_failure: impl Fn(&K) -> bool,
) -> Option<(&K, FailureSpan)> {
    if !all.iter().any(|series| is_failure(&series.key)) {
        return None;
    }
    let mut attempts = AttemptHistory::default();
    all.iter().for_each(|series| attempts.add(series.points_after(since), is_failure(&series.key)));
    let span = attempts.ongoing_failure()?;
    // The last period decides, because one cause may have been mended and another have taken its place.
    let failures = all.iter().filter(|series| is_failure(&series.key));
    let usual = failures.max_by_key(|series| series.total_after(span.last_at.saturating_sub(1)).count)?;
    Some((&usual.key, span))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{IngressFault, SeriesPoint};

    /// Each entry is a status, its time and its count. The ingress itself sends 401 and 502.
    fn failing_status(requests: &[(u16, u32, u32)]) -> Option<u16> {
        let route = Vec::from_iter(requests.iter().map(|&(status, at, count)| {
            let fault = match status {
                401 => Some(IngressFault::OwnAnswer),
                502 => Some(IngressFault::ConnectFailed),
                _ => None,
            };
            let outcome = RequestOutcome { status, fault };
            let key = RequestKey {
                namespace: String::new(),
                route: String::new(),
                service: String::new(),
                outcome,
            };
            Series { key, points: vec![SeriesPoint { at, amount: Tally::from_count(count) }] }
        }));
        FailingRequests::find(&route, 0).map(|failing| failing.key.outcome.status)
    }

    #[test]
    fn the_newest_cause_is_named() {
        assert_eq!(failing_status(&[(502, 1, 90), (500, 2, 3)]), Some(500));
        assert_eq!(failing_status(&[(502, 1, 90), (200, 2, 1)]), None);
    }

    #[test]
    fn everyday_statuses_are_failures_only_without_a_success() {
        assert_eq!(failing_status(&[(404, 2, 3)]), Some(404));
        assert_eq!(failing_status(&[(404, 2, 2)]), None);
        assert_eq!(failing_status(&[(200, 1, 1), (404, 2, 90)]), None);
        assert_eq!(failing_status(&[(401, 2, 90)]), None);
        assert_eq!(failing_status(&[(499, 2, 1)]), Some(499));
    }
}
