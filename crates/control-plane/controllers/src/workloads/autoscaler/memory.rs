//! What the leader keeps for an autoscaler between reconciles. None of it is stored.

use std::collections::VecDeque;
use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_kinds::metric_query::{MetricAnswer, MetricQuery};

use super::SYNC_PERIOD;
use super::metric_spec::MetricSpec;
use super::scale_target::ScaleTarget;

/// Enough for the longest stabilization window, one hour, with changes of the spec in between.
const MAX_HISTORY_ENTRIES: usize = 300;

/// The leader's memory of one autoscaler.
#[derive(Clone, Debug, Default)]
pub struct AutoscalerMemory {
    /// The latest measurement.
    pub measurement: Option<MetricMeasurement>,
    /// The history of the last [`AutoscalerTask::Remember`].
    pub history: Option<ScalingHistory>,
}

/// What a plan asks the leader to do for its autoscaler, whether or not the writes succeed.
#[derive(Clone, Debug, PartialEq)]
pub enum AutoscalerTask {
    /// Take a measurement in the background, keep it, and reconcile the key again.
    Measure(MeasurementRequest),
    /// Keep this history.
    Remember(ScalingHistory),
    /// Drop the autoscaler's memory.
    Forget,
}

/// The metrics that one generation of an autoscaler needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MeasurementRequest {
    /// One query for each valid metric.
    pub queries: Vec<MetricQuery>,
    /// The selector of the target's pods.
    pub(super) pods: Option<LabelSelector>,
    uid: String,
    generation: i64,
}

impl MeasurementRequest {
    pub(super) fn new(autoscaler: &Object, target: &ScaleTarget, metrics: &[MetricSpec<'_>]) -> Self {
        let pods = target.selector().ok();
        // Without a selector, a query would ask for all pods of the namespace.
        let metrics = if pods.is_some() { metrics } else { &[] };
        let queries = metrics.iter().filter_map(|metric| metric.query.clone().ok());
        Self {
            queries: queries.collect(),
            pods,
            uid: autoscaler.uid().to_owned(),
            generation: autoscaler.generation(),
        }
    }
}

/// The answers to a request.
#[derive(Clone, Debug)]
pub struct MetricMeasurement {
    /// What was asked.
    pub request: MeasurementRequest,
    /// One answer for each query.
    pub answers: Vec<MetricAnswer>,
    /// When the last answer came.
    pub taken_at: Timestamp,
}

impl MetricMeasurement {
    /// How much longer this measurement is valid for the request. `None` if a new one is due.
    pub(super) fn remaining_life(&self, request: &MeasurementRequest, now: Timestamp) -> Option<Duration> {
        let age = Duration::try_from(now.duration_since(self.taken_at)).ok()?;
        SYNC_PERIOD.checked_sub(age).filter(|remaining| !remaining.is_zero() && self.request == *request)
    }

    pub(super) fn answer(&self, query: &MetricQuery) -> Option<&MetricAnswer> {
        self.request
            .queries
            .iter()
            .zip(&self.answers)
            .find_map(|(asked, answer)| (asked == query).then_some(answer))
    }
}

/// The recent recommendations for a target, and the recent changes of its replicas. Both oldest first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScalingHistory {
    target_uid: String,
    /// Nothing is known of the time before.
    pub(super) since: Timestamp,
    /// The time of the measurement that was last decided on.
    decided: Option<Timestamp>,
    recommendations: VecDeque<(Timestamp, i64)>,
    changes: VecDeque<ReplicaChange>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct ReplicaChange {
    at: Timestamp,
    from: i64,
    to: i64,
}

impl ScalingHistory {
    /// The remembered history of the target, or one that begins by recommending the current replicas.
    pub(super) fn resume(memory: Option<&AutoscalerMemory>, target: &ScaleTarget, now: Timestamp) -> Self {
        let known = memory.and_then(|memory| memory.history.clone());
        known.filter(|history| history.target_uid == target.uid()).unwrap_or_else(|| Self {
            target_uid: target.uid().to_owned(),
            since: now,
            decided: None,
            recommendations: [(now, target.replicas())].into(),
            changes: VecDeque::new(),
        })
    }

    /// Returns whether a measurement is new, and notes that it no longer is.
    pub(super) fn begin_round(&mut self, measurement: &MetricMeasurement) -> bool {
        self.decided.replace(measurement.taken_at) != Some(measurement.taken_at)
    }

    /// Drops the last change if the target does not show it. Returns whether it did.
    pub(super) fn take_failed_change(&mut self, replicas: i64) -> bool {
        self.changes.back().is_some_and(|change| change.from == replicas) && self.changes.pop_back().is_some()
    }

    /// The replicas that were set because of a measurement.
    pub(super) fn rescaled_to(&self, measurement: &MetricMeasurement) -> Option<i64> {
        self.changes.back().filter(|change| change.at >= measurement.taken_at).map(|change| change.to)
    }

    pub(super) fn record_change(&mut self, from: i64, to: i64, at: Timestamp) {
        push_bounded(&mut self.changes, ReplicaChange { at, from, to });
    }

    pub(super) fn record_recommendation(&mut self, replicas: i64, now: Timestamp) {
        match self.recommendations.back_mut() {
            // A repeated recommendation only needs its latest time, because that one leaves each window last.
            Some((at, last)) if *last == replicas => *at = now,
            _ => push_bounded(&mut self.recommendations, (now, replicas)),
        }
    }

    pub(super) fn recommendations_within(&self, seconds: i64, now: Timestamp) -> impl Iterator<Item = i64> {
        let recent = self.recommendations.iter().filter(move |(at, _)| is_within(*at, seconds, now));
        recent.map(|(_, replicas)| *replicas)
    }

    /// The replicas that were added in the last seconds, less those that were removed.
    pub(super) fn growth_within(&self, seconds: i64, now: Timestamp) -> i64 {
        let recent = self.changes.iter().filter(|change| is_within(change.at, seconds, now));
        recent.map(|change| change.to - change.from).sum()
    }
}

/// Whether a time is less than `seconds` ago.
pub(super) fn is_within(time: Timestamp, seconds: i64, now: Timestamp) -> bool {
    now.duration_since(time).as_secs() < seconds
}

fn push_bounded<T>(entries: &mut VecDeque<T>, entry: T) {
    if entries.len() >= MAX_HISTORY_ENTRIES {
        entries.pop_front();
    }
    entries.push_back(entry);
}
