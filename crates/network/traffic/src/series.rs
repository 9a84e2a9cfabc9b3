//! Amounts over time. Only periods in which something has happened have a point, and older periods are longer.
//!
//! | age | one point for |
//! |---|---|
//! | up to 2 minutes | each time that the agent has collected the counts |
//! | up to an hour | a minute |
//! | up to a day | half an hour |

use serde::{Deserialize, Serialize};

use crate::PeriodAmount;

/// How far a series reaches back.
pub const KEPT_SECONDS: u32 = 24 * 3600;
/// An agent collects the counts at least this often. So what a point counts may have happened that much earlier.
pub const COLLECT_SECONDS: u32 = 30;
/// The length of a period in the last hour.
pub const FINE_STEP_SECONDS: u32 = 60;
/// The length of an older period.
pub const COARSE_STEP_SECONDS: u32 = 1800;

/// Up to this age, points stay as they were collected, so that a success can be told to follow a failure.
const UNMERGED_SECONDS: u32 = 120;
const FINE_SECONDS: u32 = 3600 + FINE_STEP_SECONDS;

/// The amount of one period.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct SeriesPoint<A> {
    /// When the last of it was collected.
    pub at: u32,
    /// The amount.
    #[serde(flatten)]
    pub amount: A,
}

/// The points of one key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Series<K, A> {
    /// What is counted.
    #[serde(flatten)]
    pub key: K,
    /// The oldest first.
    pub points: Vec<SeriesPoint<A>>,
}

impl<K, A: PeriodAmount> Series<K, A> {
    /// The points that were collected after this time.
    pub fn points_after(&self, time: u32) -> &[SeriesPoint<A>] {
        points_after(&self.points, time)
    }

    /// The sum of those points.
    pub fn total_after(&self, time: u32) -> A {
        let mut total = A::default();
        self.points_after(time).iter().for_each(|point| total.add(point.amount));
        total
    }
}

pub(crate) fn points_after<A>(points: &[SeriesPoint<A>], time: u32) -> &[SeriesPoint<A>] {
    &points[points.partition_point(|point| point.at <= time)..]
}

/// Adds the newest amount. After the clock was set back, amounts join the last point until the clock has caught up.
pub(crate) fn append<A: PeriodAmount>(points: &mut Vec<SeriesPoint<A>>, at: u32, amount: A) {
    match points.last_mut() {
        Some(last) if last.at >= at => last.amount.add(amount),
        _ => points.push(SeriesPoint { at, amount }),
    }
}

/// Drops the points that have expired, and merges the others as their age asks.
pub(crate) fn coarsen<A: PeriodAmount>(points: &mut Vec<SeriesPoint<A>>, now: u32) {
    debug_assert!(points.is_sorted_by_key(|point| point.at), "points are in the order of time");
    // A point far in the future is from a clock that was wrong, and would swallow all later amounts.
    points.retain(|point| {
        point.at.abs_diff(now) < if point.at > now { UNMERGED_SECONDS } else { KEPT_SECONDS }
    });
    points.dedup_by(|later, earlier| {
        let step = match now.saturating_sub(later.at) {
            ..UNMERGED_SECONDS => 1,
            UNMERGED_SECONDS..FINE_SECONDS => FINE_STEP_SECONDS,
            FINE_SECONDS.. => COARSE_STEP_SECONDS,
        };
        let is_same_period = later.at / step == earlier.at / step;
        if is_same_period {
            earlier.at = later.at;
            earlier.amount.add(later.amount);
        }
        is_same_period
    });
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::Tally;

    const START: u32 = 1_800_000_000;

    fn sum(points: &[SeriesPoint<Tally>]) -> u32 {
        points.iter().map(|point| point.amount.count).sum()
    }

    #[test]
    fn two_days_of_counts_leave_one_day_in_few_points() {
        let mut points = Vec::new();
        for now in (START..START + 2 * KEPT_SECONDS).step_by(30) {
            append(&mut points, now, Tally::from_count(1));
            coarsen(&mut points, now);
        }
        assert_eq!((points.len(), sum(&points)), (109, KEPT_SECONDS / 30));
    }

    #[test]
    fn a_clock_that_was_set_back_loses_only_the_future() {
        let mut points = Vec::new();
        for (now, count) in [(START, 1), (START + 9000, 2), (START + 60, 4)] {
            coarsen(&mut points, now);
            append(&mut points, now, Tally::from_count(count));
        }
        let counts = Vec::from_iter(points.iter().map(|point| (point.at - START, point.amount.count)));
        assert_eq!(counts, [(0, 1), (60, 4)]);
    }

    proptest! {
        #[test]
        fn merging_loses_no_count(pauses in prop::collection::vec(0..400_u32, 0..200)) {
            let mut points = Vec::new();
            let mut now = START;
            for pause in &pauses {
                now += pause;
                append(&mut points, now, Tally::from_count(1));
                coarsen(&mut points, now);
            }
            prop_assert_eq!(sum(&points) as usize, pauses.len());
            prop_assert!(points.is_sorted_by(|earlier, later| earlier.at < later.at));
        }
    }
}
