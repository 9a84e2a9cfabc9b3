//! HorizontalPodAutoscaler: sets the replicas of a target from metrics, with the arithmetic, conditions
//! and events of Kubernetes.
//!
//! A round has two reconciles. The first asks the leader for a measurement, which it takes in the
//! background. The second decides, once for each measurement.
//!
//! Recent recommendations live in the leader's memory. A new leader starts from the current replicas and
//! from `status.lastScaleTime`, so it may scale later than the old one would have, but never sooner.

mod behavior;
mod decision;
mod memory;
mod metric_spec;
mod pod_average;
mod proposal;
mod scale_target;
mod status_report;

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_kinds::resource_table;
use xebec_messages::autoscaler::CANNOT_GET_SCALE;

use self::decision::{ScalingDecision, ScalingRound};
pub use self::memory::{
    AutoscalerMemory, AutoscalerTask, MeasurementRequest, MetricMeasurement, ScalingHistory,
};
use self::metric_spec::MetricSpec;
use self::scale_target::ScaleTarget;
use self::status_report::{ABLE_TO_SCALE, StatusReport};
use crate::controller::{Controller, ObjectKey};
use crate::plan::Plan;
use crate::resources::AUTOSCALERS;
use crate::view::ClusterView;

/// The time between two measurements, as in Kubernetes.
const SYNC_PERIOD: Duration = Duration::from_secs(15);
/// How soon an autoscaler is reconciled again after it has scaled, to report the result in its status. The
/// change of its target does not queue it.
const CONFIRMATION_DELAY: Duration = Duration::from_secs(1);

/// The HorizontalPodAutoscaler controller.
pub(crate) struct HorizontalPodAutoscaler;

impl Controller for HorizontalPodAutoscaler {
    fn name(&self) -> &'static str {
        status_report::COMPONENT
    }

    fn keys(&self, _view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        (resource == AUTOSCALERS).then(|| ObjectKey::from_object(AUTOSCALERS, object)).into_iter().collect()
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let autoscaler = view.get(AUTOSCALERS, &key.namespace, &key.name);
        let Some(mut autoscaler) = autoscaler.filter(|autoscaler| !autoscaler.is_terminating()) else {
            plan.autoscaler_task = Some(AutoscalerTask::Forget);
            return plan;
        };
        // Release 0.1.0 stored a behavior without its default policies.
        if let Some(row) = resource_table::by_storage_name(AUTOSCALERS) {
            row.strategy.default_fields(&mut autoscaler);
        }
        let mut report = StatusReport::new(&autoscaler, now);
        match ScaleTarget::find(view, &autoscaler) {
            Ok(target) => sync(view, key, &target, report, &mut plan),
            Err(error) => {
                let message = format!("{CANNOT_GET_SCALE}{error}");
                report.warn("FailedGetScale", error);
                report.set(ABLE_TO_SCALE, false, "FailedGetScale", message);
                report.write(&mut plan);
                plan.autoscaler_task = Some(AutoscalerTask::Forget);
                plan.requeue(SYNC_PERIOD);
            }
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(AUTOSCALERS)
    }
}

fn sync(
    view: &dyn ClusterView,
    key: &ObjectKey,
    target: &ScaleTarget,
    mut report: StatusReport<'_>,
    plan: &mut Plan,
) {
    let autoscaler = report.autoscaler;
    let now = report.now;
    let metrics = MetricSpec::list(view, autoscaler, target);
    let request = MeasurementRequest::new(autoscaler, target, &metrics);
    let memory = view.autoscalers().get(key);
    let measurement = memory.and_then(|memory| memory.measurement.as_ref());
    let Some((measurement, remaining)) =
        measurement.and_then(|it| Some((it, it.remaining_life(&request, now)?)))
    else {
        plan.autoscaler_task = Some(AutoscalerTask::Measure(request));
        return;
    };
    plan.requeue(remaining);
    let mut history = ScalingHistory::resume(memory, target, now);
    let failed_change = history.take_failed_change(target.replicas());
    if history.begin_round(measurement) || (failed_change && view.last_rejection(key).is_none()) {
        let round = ScalingRound { view, key, target, metrics: &metrics, measurement };
        match round.decide(&mut history, &mut report) {
            Some(decision) => rescale(target, &decision, &mut history, report, plan),
            None => report.write(plan),
        }
    } else {
        if let Some(error) = view.last_rejection(key)
            && failed_change
        {
            report.rescale_failed(&error);
        } else if let Some(replicas) = history.rescaled_to(measurement) {
            report.rescale_succeeded(replicas);
        }
        report.write(plan);
    }
    plan.autoscaler_task = Some(AutoscalerTask::Remember(history));
}

/// The status goes first, so that the next leader knows of every change of the replicas.
fn rescale(
    target: &ScaleTarget,
    decision: &ScalingDecision,
    history: &mut ScalingHistory,
    mut report: StatusReport<'_>,
    plan: &mut Plan,
) {
    let autoscaler = report.autoscaler;
    let ScalingDecision { replicas, reason } = decision;
    history.record_change(target.replicas(), *replicas, report.now);
    report.rescale_begins(*replicas);
    report.write(plan);
    plan.push(target.scale_to(*replicas));
    let message = format!("New size: {replicas}; reason: {reason}");
    plan.record(status_report::COMPONENT, autoscaler, "SuccessfulRescale", message);
    plan.requeue(CONFIRMATION_DELAY);
}

#[cfg(test)]
mod tests;
