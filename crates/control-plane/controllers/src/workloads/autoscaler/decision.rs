//! The decision of one round: the highest proposal of all metrics, within the behavior and the bounds.
//!
//! While a metric fails, the replicas may rise but do not fall.

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_messages::autoscaler::CANNOT_COMPUTE;
use xebec_model::pod::is_terminal;
use xebec_model::sleep_names::TARGET_ASLEEP;
use xebec_model::{condition, horizontal_pod_autoscaler as hpa};

use super::behavior::{ScalingBehavior, replica_bounds};
use super::memory::{MetricMeasurement, ScalingHistory};
use super::metric_spec::MetricSpec;
use super::proposal::ProposalInput;
use super::scale_target::ScaleTarget;
use super::status_report::{ABLE_TO_SCALE, SCALED_TO_ZERO, SCALING_ACTIVE, SCALING_LIMITED, StatusReport};
use crate::conditions;
use crate::controller::ObjectKey;
use crate::view::ClusterView;

/// A number of replicas, and the reason for the event.
pub(super) struct ScalingDecision {
    pub(super) replicas: i64,
    pub(super) reason: String,
}

/// The reason and message of `ScalingActive=False`.
struct InactiveReason {
    reason: String,
    message: String,
}

pub(super) struct ScalingRound<'a> {
    pub(super) view: &'a dyn ClusterView,
    pub(super) key: &'a ObjectKey,
    pub(super) target: &'a ScaleTarget,
    pub(super) metrics: &'a [MetricSpec<'a>],
    pub(super) measurement: &'a MetricMeasurement,
}

impl ScalingRound<'_> {
    /// Returns the change of the replicas, if there is to be one.
    pub(super) fn decide(
        &self,
        history: &mut ScalingHistory,
        report: &mut StatusReport<'_>,
    ) -> Option<ScalingDecision> {
        let current = self.target.replicas();
        hpa::status::CURRENT_REPLICAS.set(&mut report.updated, current);
        hpa::status::DESIRED_REPLICAS.set(&mut report.updated, current);
        report.note_replicas(current);
        if matches!(conditions::reason(report.autoscaler, ABLE_TO_SCALE), "" | "FailedGetScale") {
            let message = "the HPA controller was able to get the target's current scale";
            report.set(ABLE_TO_SCALE, true, "SucceededGetScale", message);
        }
        let (min, max) = replica_bounds(report.autoscaler);
        let outside = |replicas, side| {
            Some(ScalingDecision { replicas, reason: format!("Current number of replicas {side}") })
        };
        if current == 0 && !condition::is_true(report.autoscaler, SCALED_TO_ZERO) {
            let message = "scaling is disabled since the replica count of the target is zero";
            report.set(SCALING_ACTIVE, false, "ScalingDisabled", message);
            None
        } else if self.target.is_asleep && (min..=max).contains(&current) {
            // It counts as active, because it needs nothing from its user.
            report.set(SCALING_ACTIVE, true, TARGET_ASLEEP, "the target sleeps, and has no pods to measure");
            None
        } else if current > max {
            outside(max, "above Spec.MaxReplicas")
        } else if current < min {
            outside(min, "below Spec.MinReplicas")
        } else {
            self.follow_metrics(history, report).filter(|decision| decision.replicas != current)
        }
    }

    fn follow_metrics(
        &self,
        history: &mut ScalingHistory,
        report: &mut StatusReport<'_>,
    ) -> Option<ScalingDecision> {
        let (recommended, metric) = match self.recommend(report) {
            Ok(recommendation) => recommendation,
            Err(InactiveReason { reason, message }) => {
                report.set(SCALING_ACTIVE, false, &reason, message);
                return None;
            }
        };
        let message = format!("the HPA was able to successfully calculate a replica count from {metric}");
        report.set(SCALING_ACTIVE, true, "ValidMetricFound", message);
        let current = self.target.replicas();
        let behavior = ScalingBehavior { autoscaler: report.autoscaler, history, current, now: report.now };
        let stabilized = behavior.stabilize(recommended);
        let (replicas, limit) = behavior.limit(stabilized);
        history.record_recommendation(recommended, report.now);
        let (reason, message) = match &limit {
            Some(limit) => (limit.reason, limit.message),
            None => ("DesiredWithinRange", "the desired count is within the acceptable range"),
        };
        report.set(SCALING_LIMITED, limit.is_some(), reason, message);
        if replicas == current {
            report_stabilization(recommended, stabilized, report);
        }
        let reason = if replicas > current {
            format!("{metric} above target")
        } else {
            "All metrics below target".to_owned()
        };
        Some(ScalingDecision { replicas, reason })
    }

    /// The highest proposal, and the metric that it comes from.
    fn recommend(&self, report: &mut StatusReport<'_>) -> Result<(i64, String), InactiveReason> {
        let pods = self
            .selected_pods()
            .inspect_err(|InactiveReason { reason, message }| report.warn(reason, message.clone()))?;
        let input = ProposalInput {
            autoscaler: report.autoscaler,
            target: self.target,
            pods: &pods,
            now: report.now,
        };
        let mut statuses = Vec::new();
        let mut proposals = Vec::new();
        let mut failure = None;
        for metric in self.metrics {
            match input.propose(metric, self.measurement) {
                Ok(proposal) => {
                    statuses.push(metric.status(&proposal.value));
                    proposals.push((proposal.replicas, metric.describe()));
                }
                Err(error) => {
                    // Readers find a metric's status by its position.
                    statuses.push(json!({"type": ""}).into());
                    let reason = format!("FailedGet{}Metric", metric.kind);
                    report.warn(&reason, error.clone());
                    failure.get_or_insert(InactiveReason {
                        reason,
                        message: format!("{CANNOT_COMPUTE}{error}"),
                    });
                }
            }
        }
        hpa::status::CURRENT_METRICS.set_or_omit(&mut report.updated, statuses);
        match (proposals.into_iter().rev().max_by_key(|(replicas, _)| *replicas), failure) {
            (Some(highest), None) => Ok(highest),
            (Some((replicas, metric)), Some(_)) if replicas >= self.target.replicas() => {
                Ok((replicas, metric))
            }
            (_, Some(failure)) => Err(failure),
            (None, None) => Err(InactiveReason {
                reason: "InvalidMetricSourceType".to_owned(),
                message: "spec.metrics is empty".to_owned(),
            }),
        }
    }

    /// The target's pods. Two autoscalers for the same pods would undo each other's work, so neither acts.
    fn selected_pods(&self) -> Result<Vec<Object>, InactiveReason> {
        let selector = self
            .target
            .selector()
            .map_err(|error| InactiveReason { reason: "InvalidSelector".to_owned(), message: error })?;
        // A pod that has ended, such as that of a Job with the same labels, takes no load.
        let pods: Vec<_> =
            self.view.selected_pods(&self.key.namespace, &selector).filter(|pod| !is_terminal(pod)).collect();
        let first = ObjectKey { name: String::new(), ..self.key.clone() };
        let neighbors =
            self.view.autoscalers().range(first..).take_while(|(key, _)| key.namespace == self.key.namespace);
        for (other, memory) in neighbors.filter(|(other, _)| *other != self.key) {
            let selected =
                memory.measurement.as_ref().and_then(|measurement| measurement.request.pods.as_ref());
            if selected.is_some_and(|selected| pods.iter().any(|pod| selected.matches(pod))) {
                let message =
                    format!("pods by selector {selector} are also controlled by the HPA {}", other.name);
                return Err(InactiveReason { reason: "AmbiguousSelector".to_owned(), message });
            }
        }
        Ok(pods)
    }
}

fn report_stabilization(recommended: i64, stabilized: i64, report: &mut StatusReport<'_>) {
    let (reason, message) = match stabilized.cmp(&recommended) {
        std::cmp::Ordering::Equal => ("ReadyForNewScale", "recommended size matches current size"),
        std::cmp::Ordering::Less => (
            "ScaleUpStabilized",
            "recent recommendations were lower than current one, applying the lowest recent recommendation",
        ),
        std::cmp::Ordering::Greater => (
            "ScaleDownStabilized",
            "recent recommendations were higher than current one, applying the highest recent recommendation",
        ),
    };
    report.set(ABLE_TO_SCALE, true, reason, message);
}
