//! What one pod means to its Job.

use std::collections::BTreeSet;

use xebec_apimachinery::object::Object;
use xebec_model::job::{spec, status};
use xebec_model::{PodPhase, PodReplacementPolicy, pod};

use super::failure_policy::{self, FailureAction};
use super::{indexed_pods, tracking};
use crate::pods;

/// A pod of a Job.
pub(super) struct JobPod<'a> {
    pub(super) object: &'a Object,
    pub(super) outcome: PodOutcome,
    /// `None` if the Job has no such index.
    pub(super) index: Option<i64>,
    /// Whether the pod has the finalizer.
    pub(super) is_tracked: bool,
    /// Whether the status has yet to record the pod's outcome.
    pub(super) awaits_record: bool,
}

#[derive(PartialEq, Eq)]
pub(super) enum PodOutcome {
    Open,
    Succeeded,
    Failed(FailureAction),
}

impl<'a> JobPod<'a> {
    pub(super) fn from_pods(job: &Object, pods: &'a [Object]) -> Vec<Self> {
        let listed: BTreeSet<&str> = status::uncounted_terminated_pods::SUCCEEDED
            .get(job)
            .chain(status::uncounted_terminated_pods::FAILED.get(job))
            .collect();
        let read = |object: &'a Object| {
            let index = indexed_pods::index(job, object);
            let is_tracked = tracking::is_tracked(object);
            let has_work = index.is_some() || !indexed_pods::is_indexed(job);
            let awaits_record = is_tracked && has_work && !listed.contains(object.uid());
            Self { object, outcome: outcome(job, object), index, is_tracked, awaits_record }
        };
        pods.iter().map(read).collect()
    }

    pub(super) fn is_active(&self) -> bool {
        pod::is_active(self.object)
    }

    /// Whether the pod is deleted and its node has yet to stop it.
    pub(super) fn is_stopping(&self) -> bool {
        self.object.is_terminating() && !pod::is_terminal(self.object) && !pods::is_force_deleted(self.object)
    }

    pub(super) fn has_failed(&self) -> bool {
        matches!(self.outcome, PodOutcome::Failed(_))
    }

    /// Whether the pod's failure counts toward the limits.
    pub(super) fn is_counted_failure(&self) -> bool {
        self.has_failed() && self.outcome != PodOutcome::Failed(FailureAction::Ignore)
    }
}

/// A force-deleted pod has failed in any phase: it may have no node that could report its end.
fn outcome(job: &Object, pod: &Object) -> PodOutcome {
    let waits_for_end = spec::POD_REPLACEMENT_POLICY.is(job, PodReplacementPolicy::Failed)
        || !spec::pod_failure_policy::RULES.get(job).is_empty();
    if pod::status::PHASE.is(pod, PodPhase::Succeeded) {
        PodOutcome::Succeeded
    } else if pod::is_terminal(pod) || pods::is_force_deleted(pod) || (pod.is_terminating() && !waits_for_end)
    {
        PodOutcome::Failed(failure_policy::find_action(job, pod))
    } else {
        PodOutcome::Open
    }
}
