//! One line for each caller of a Service and for each backend of a route, as `top` and the map show them.

use std::fmt;

use crate::{
    ConnectionKey, ConnectionOutcome, FailingConnections, FailingRequests, IngressFault, PeriodAmount as _,
    RequestKey, RequestOutcome, Series, Tally, TrafficReport,
};

/// How long failed connections count beside ones that succeeded. A client that has waited for its server's start keeps
/// its connection, so no later success would show that the failures have ended.
const MIXED_FAILURE_SECONDS: u32 = 60;

/// How often something has happened in a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecentRate {
    /// How often.
    pub count: u64,
    /// The length of the time.
    pub seconds: u32,
}

impl fmt::Display for RecentRate {
    /// Uses the shortest unit in which the number is at least 1: `250/s`, `1.5/min`, `6/h`.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let per_second = self.count as f64 / f64::from(self.seconds.max(1));
        let units = [(1.0, "s"), (60.0, "min"), (3600.0, "h"), (86_400.0, "day")];
        let mut scaled = units.into_iter().map(|(seconds, unit)| (per_second * seconds, unit));
        match scaled.find(|(number, _)| *number >= 0.995) {
            Some((number @ ..9.95, unit)) => write!(formatter, "{}/{unit}", (number * 10.0).round() / 10.0),
            Some((number, unit)) => write!(formatter, "{number:.0}/{unit}"),
            None => formatter.write_str("0"),
        }
    }
}

/// Formats a time such as `0.4ms`, `120ms` or `2.5s`.
#[must_use]
pub fn format_latency(seconds: f64) -> String {
    match seconds * 1e3 {
        millis @ ..9.95 => format!("{millis:.1}ms"),
        millis @ ..999.5 => format!("{millis:.0}ms"),
        _ => format!("{seconds:.1}s"),
    }
}

/// The connections of one caller to one port of a Service.
pub struct ConnectionSummary<'a> {
    /// The two ends. Its outcome is any of those that have occurred.
    pub key: &'a ConnectionKey,
    /// All connections.
    pub rate: RecentRate,
    /// Those that have failed.
    pub failed: u64,
    /// What becomes of them, if they fail now.
    pub failure: Option<&'static str>,
}

/// The requests of one Ingress or route to one Service.
pub struct RequestSummary<'a> {
    /// The route and the Service. Its outcome is any of those that have occurred.
    pub key: &'a RequestKey,
    /// All requests.
    pub rate: RecentRate,
    /// Their times.
    pub tally: Tally,
    /// Those that have failed.
    pub failed: u64,
    /// What becomes of them, if they fail now.
    pub failure: Option<String>,
}

impl TrafficReport {
    /// How much of the last `seconds` the counts cover. It is less if all agents have started since.
    #[must_use]
    pub fn covered_seconds(&self, seconds: u32) -> u32 {
        let counts_since = self.nodes.iter().map(|node| node.counts_since).min().unwrap_or_default();
        self.now.saturating_sub(counts_since).min(seconds)
    }

    /// Sums up the connections of the last `seconds`.
    pub fn connection_summaries(&self, seconds: u32) -> impl Iterator<Item = ConnectionSummary<'_>> {
        let since = self.now.saturating_sub(seconds);
        let seconds = self.covered_seconds(seconds);
        let mixed_since = self.now.saturating_sub(MIXED_FAILURE_SECONDS);
        let calls = self.connections.chunk_by(|one, next| one.key.has_same_ends(&next.key));
        let summaries = calls.map(move |call| ConnectionSummary {
            key: &call[0].key,
            rate: RecentRate { count: count_after(call, since, |_| true), seconds },
            failed: count_after(call, since, |key| key.outcome.is_failure()),
            failure: FailingConnections::find(call, since)
                .find(|failing| failing.span.failed == failing.span.all || failing.span.last_at > mixed_since)
                .map(|failing| failing.key.outcome.describe()),
        });
        summaries.filter(|summary| summary.rate.count > 0)
    }

    /// Sums up the requests of the last `seconds`.
    pub fn request_summaries(&self, seconds: u32) -> impl Iterator<Item = RequestSummary<'_>> {
        let since = self.now.saturating_sub(seconds);
        let seconds = self.covered_seconds(seconds);
        let routes = self.requests.chunk_by(|one, next| one.key.has_same_backend(&next.key));
        let summaries = routes.map(move |route| {
            let mut tally = Tally::default();
            route.iter().for_each(|series| tally.add(series.total_after(since)));
            RequestSummary {
                key: &route[0].key,
                rate: RecentRate { count: count_after(route, since, |_| true), seconds },
                tally,
                failed: count_after(route, since, |key| key.outcome.is_failure()),
                failure: FailingRequests::find(route, since).map(|failing| failing.key.outcome.describe()),
            }
        });
        summaries.filter(|summary| summary.rate.count > 0)
    }
}

/// The sum is wider than a tally, which a busy day can fill.
fn count_after<K>(all: &[Series<K, Tally>], since: u32, is_counted: impl Fn(&K) -> bool) -> u64 {
    let points =
        all.iter().filter(|series| is_counted(&series.key)).flat_map(|series| series.points_after(since));
    points.map(|point| u64::from(point.amount.count)).sum()
}

impl ConnectionOutcome {
    fn describe(self) -> &'static str {
        match self {
            Self::Connected => "connected",
            Self::NotServed => "not served",
            Self::Refused => "refused",
            Self::Denied => "denied",
            Self::Unanswered => "no answer",
        }
    }
}

impl RequestOutcome {
    fn describe(self) -> String {
        let cause = match self.fault {
            None if self.status == Self::ABANDONED => return "clients give up".to_owned(),
            None => "from the pods",
            Some(IngressFault::NoEndpoints) => "no endpoints",
            Some(IngressFault::NoExternalAddress) => "no address",
            Some(IngressFault::ConnectFailed) => "refused",
            Some(IngressFault::ConnectTimedOut) => "no answer",
            Some(IngressFault::HandshakeFailed) => "TLS fails",
            Some(IngressFault::InvalidResponse) => "invalid response",
            Some(IngressFault::ResponseTimedOut) => "too slow",
            Some(IngressFault::EndpointRedirectLoop | IngressFault::RuleRedirectLoop) => "redirect loop",
            Some(IngressFault::BodyTooLarge) => "body too large",
            Some(IngressFault::NoRule) => "no rule",
            Some(IngressFault::AddressDenied) => "address denied",
            Some(IngressFault::OwnAnswer) => "from the ingress",
        };
        format!("{} {cause}", self.status)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_has_the_unit_that_fits() {
        let rates = [(75_000, 300), (450, 300), (299, 300), (5, 300), (1, 600), (1, 86_400), (0, 60), (3, 0)];
        let texts = rates.map(|(count, seconds)| RecentRate { count, seconds }.to_string());
        assert_eq!(texts, ["250/s", "1.5/s", "1/s", "1/min", "6/h", "1/day", "0", "3/s"]);
    }
}
