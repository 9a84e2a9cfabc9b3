//! Tells from counts whether something fails now. `why`, the overview and the map all use this one rule.
//!
//! Something fails if, in a span that ends with its last failure,
//! - every attempt has failed, or at least three and a twentieth of them, and
//! - the successes since then are too few to show that the failures have ended.

use std::collections::BTreeMap;

use crate::{SeriesPoint, Tally};

/// The least number of failures beside successes.
const MIN_FAILURES: u64 = 3;
/// At least one in this many attempts must have failed.
const MAX_ATTEMPTS_PER_FAILURE: u64 = 20;
/// Failures have ended after this many times the successes that used to lie between two of them. If they had gone on,
/// such a run would have a chance of about 1%.
const RECOVERY_FACTOR: u64 = 5;

/// The successes and failures of several series, by the time of their collection.
#[derive(Debug, Default)]
pub(crate) struct AttemptHistory(BTreeMap<u32, PeriodAttempts>);

#[derive(Clone, Copy, Debug, Default)]
struct PeriodAttempts {
    failed: u64,
    all: u64,
}

/// A time in which attempts have failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FailureSpan {
    /// When the first failure was collected.
    pub first_at: u32,
    /// When the last failure was collected.
    pub last_at: u32,
    /// The failures.
    pub failed: u64,
    /// All attempts between the two times.
    pub all: u64,
}

impl AttemptHistory {
    /// Adds the points of a series, which are either all failures or all successes.
    pub(crate) fn add(&mut self, points: &[SeriesPoint<Tally>], are_failures: bool) {
        for point in points {
            let period = self.0.entry(point.at).or_default();
            let count = u64::from(point.amount.count);
            period.all += count;
            period.failed += if are_failures { count } else { 0 };
        }
    }

    /// The longest span that shows a failure which goes on.
    pub(crate) fn ongoing_failure(&self) -> Option<FailureSpan> {
        let (&last_at, _) = self.0.iter().rfind(|(_, period)| period.failed > 0)?;
        let later = self.0.iter().filter(|(at, _)| **at > last_at);
        let later_successes: u64 = later.map(|(_, period)| period.all).sum();
        let mut span = FailureSpan { first_at: last_at, last_at, failed: 0, all: 0 };
        let mut longest = None;
        for (&at, period) in self.0.range(..=last_at).rev() {
            span.first_at = at;
            span.failed += period.failed;
            span.all += period.all;
            if period.failed > 0 && span.is_significant() && !span.has_ended(later_successes) {
                longest = Some(span);
            }
        }
        longest
    }
}

impl FailureSpan {
    fn is_significant(&self) -> bool {
        self.failed == self.all
            || self.failed >= MIN_FAILURES && self.failed * MAX_ATTEMPTS_PER_FAILURE >= self.all
    }

    fn has_ended(&self, later_successes: u64) -> bool {
        let successes_per_failure = (self.all - self.failed) as f64 / self.failed as f64;
        later_successes > 0 && later_successes as f64 >= RECOVERY_FACTOR as f64 * successes_per_failure
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each pair is the successes and the failures of a period.
    fn judge(periods: &[(u32, u32)]) -> String {
        let mut attempts = AttemptHistory::default();
        for (at, (successes, failures)) in (0..).zip(periods) {
            attempts.add(&[SeriesPoint { at, amount: Tally::from_count(*successes) }], false);
            attempts.add(&[SeriesPoint { at, amount: Tally::from_count(*failures) }], true);
        }
        attempts.ongoing_failure().map_or("works".to_owned(), |span| {
            format!("{} of {} since {}", span.failed, span.all, span.first_at)
        })
    }

    #[test]
    fn a_failure_shows_at_once_and_ends_with_enough_successes() {
        assert_eq!(judge(&[]), "works");
        assert_eq!(judge(&[(0, 1)]), "1 of 1 since 0");
        assert_eq!(judge(&[(9000, 0), (0, 2)]), "2 of 2 since 1");
        assert_eq!(judge(&[(0, 500), (1, 0)]), "works");
        assert_eq!(judge(&[(10, 10), (10, 10), (4, 0)]), "20 of 40 since 0");
        assert_eq!(judge(&[(10, 10), (10, 10), (5, 0)]), "works");
    }

    #[test]
    fn rare_failures_are_none() {
        assert_eq!(judge(&[(1000, 10), (1000, 10)]), "works");
        assert_eq!(judge(&[(5, 1)]), "works");
        assert_eq!(judge(&[(5, 1), (5, 1), (5, 1)]), "3 of 18 since 0");
    }
}
