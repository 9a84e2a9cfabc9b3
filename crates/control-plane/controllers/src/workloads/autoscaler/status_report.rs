//! Collects the status and the warnings of one reconcile of an autoscaler.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_messages::autoscaler::CANNOT_UPDATE_SCALE;
use xebec_model::{condition, horizontal_pod_autoscaler as hpa};

use crate::conditions::{self, NewCondition};
use crate::plan::Plan;

pub(super) const COMPONENT: &str = "horizontal-pod-autoscaler";

pub(super) const ABLE_TO_SCALE: &str = "AbleToScale";
pub(super) const SCALING_ACTIVE: &str = "ScalingActive";
pub(super) const SCALING_LIMITED: &str = "ScalingLimited";
/// True if the autoscaler itself scaled the target to zero, and so may scale it up again. If a user did, the
/// target stays at zero.
pub(super) const SCALED_TO_ZERO: &str = "ScaledToZero";

pub(super) struct StatusReport<'a> {
    /// As it is stored.
    pub(super) autoscaler: &'a Object,
    pub(super) updated: Object,
    pub(super) now: Timestamp,
    warnings: Vec<(String, String)>,
}

impl<'a> StatusReport<'a> {
    pub(super) fn new(stored: &'a Object, now: Timestamp) -> Self {
        let mut updated = stored.clone();
        hpa::status::OBSERVED_GENERATION.set(&mut updated, stored.generation());
        hpa::status::DESIRED_REPLICAS.set(&mut updated, hpa::status::DESIRED_REPLICAS.get(stored));
        Self { autoscaler: stored, updated, now, warnings: Vec::new() }
    }

    pub(super) fn set(&mut self, kind: &str, holds: bool, reason: &str, message: impl Into<String>) {
        let condition = NewCondition { kind, status: holds.into(), reason, message: message.into() };
        conditions::replace(&mut self.updated, &condition, self.now);
    }

    pub(super) fn warn(&mut self, reason: &str, message: String) {
        self.warnings.push((reason.to_owned(), message));
    }

    pub(super) fn rescale_begins(&mut self, replicas: i64) {
        hpa::status::DESIRED_REPLICAS.set(&mut self.updated, replicas);
        hpa::status::LAST_SCALE_TIME.set(&mut self.updated, self.now);
        if replicas == 0 {
            self.set(SCALED_TO_ZERO, true, SCALED_TO_ZERO, "the HPA controller scaled the workload to zero");
        }
    }

    pub(super) fn rescale_succeeded(&mut self, replicas: i64) {
        let message = format!("the HPA controller was able to update the target scale to {replicas}");
        self.set(ABLE_TO_SCALE, true, "SucceededRescale", message);
        self.note_replicas(replicas);
    }

    pub(super) fn rescale_failed(&mut self, error: &str) {
        let replicas = hpa::status::DESIRED_REPLICAS.get(self.autoscaler);
        self.warn("FailedRescale", format!("New size: {replicas}; error: {error}"));
        let message = format!("{CANNOT_UPDATE_SCALE}{error}");
        self.set(ABLE_TO_SCALE, false, "FailedUpdateScale", message);
    }

    /// Ends `ScaledToZero` once the target has replicas again.
    pub(super) fn note_replicas(&mut self, replicas: i64) {
        if replicas > 0 && condition::is_true(&self.updated, SCALED_TO_ZERO) {
            let message = "the HPA controller did not scale the workload to zero";
            self.set(SCALED_TO_ZERO, false, "NotScaledToZero", message);
        }
    }

    pub(super) fn write(self, plan: &mut Plan) {
        plan.update_status(self.autoscaler, self.updated);
        for (reason, message) in self.warnings {
            plan.warn(COMPONENT, self.autoscaler, &reason, message);
        }
    }
}
