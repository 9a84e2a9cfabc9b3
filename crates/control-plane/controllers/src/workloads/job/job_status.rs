//! Writes the status of a Job. A Job finishes only when all its pods have stopped and are counted.

use std::collections::BTreeSet;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::ConditionStatus::{False, True};
use xebec_model::job::{spec, status};
use xebec_model::{condition, pod};

use super::indexed_pods::is_indexed;
use super::job_pod::{JobPod, PodOutcome};
use super::progress::JobProgress;
use super::verdict::{JobOutcome, JobVerdict};
use super::{COMPONENT, MAX_PODS_PER_PLAN};
use crate::conditions::{self, NewCondition};
use crate::plan::Plan;
use crate::workloads::count;

/// Plans the write, and returns the pods that need no finalizer after it.
pub(super) fn update<'a>(
    progress: &JobProgress<'a>,
    verdict: Option<&JobVerdict<'_>>,
    now: Timestamp,
    plan: &mut Plan,
) -> Vec<&'a JobPod<'a>> {
    let job = progress.job;
    let mut new = progress.job.clone();
    let recorded = pods_to_record(progress, verdict.is_some());
    let is_failing = verdict.is_some_and(|verdict| verdict.outcome == JobOutcome::Failure);
    record_outcomes(progress, &recorded, is_failing, &mut new);
    record_indexes(progress, &mut new);
    status::ACTIVE.set_or_omit(&mut new, count(progress.active()));
    status::READY.set(&mut new, count(progress.active().filter(|pod| pod::is_ready(pod.object))));
    status::TERMINATING.set(&mut new, count(progress.pods.iter().filter(|pod| pod.is_stopping())));
    status::START_TIME.set(&mut new, status::START_TIME.find(job).unwrap_or(now));
    match verdict {
        Some(verdict) => write_ending(progress, verdict, new, now, plan),
        None => write_ongoing(job, new, now, plan),
    }
    recorded
}

fn pods_to_record<'a>(progress: &JobProgress<'a>, has_verdict: bool) -> Vec<&'a JobPod<'a>> {
    let is_settled = |pod: &JobPod<'_>| {
        has_verdict || (pod.outcome != PodOutcome::Open && !progress.needs_failure_count(pod))
    };
    let mut settled: Vec<_> = progress.pods.iter().filter(|pod| pod.is_tracked && is_settled(pod)).collect();
    // Pods in the uncounted lists come first, which bounds those lists.
    settled.sort_by_key(|pod| pod.awaits_record);
    settled.truncate(MAX_PODS_PER_PLAN);
    settled
}

/// Counts the listed pods that have lost their finalizer, and lists the newly ended ones. The pods
/// that a failing Job stops count as failed.
fn record_outcomes(progress: &JobProgress<'_>, recorded: &[&JobPod<'_>], is_failing: bool, new: &mut Object) {
    let job = progress.job;
    let mut successes = Vec::new();
    let mut failures = Vec::new();
    for pod in recorded.iter().filter(|pod| pod.awaits_record) {
        if pod.outcome == PodOutcome::Succeeded && !is_indexed(job) {
            successes.push(pod.object.uid());
        } else if pod.is_counted_failure() || (is_failing && pod.outcome == PodOutcome::Open) {
            failures.push(pod.object.uid());
        }
    }
    let tracked: BTreeSet<&str> =
        progress.pods.iter().filter(|pod| pod.is_tracked).map(|pod| pod.object.uid()).collect();
    for (counter, list, added) in [
        (status::SUCCEEDED, status::uncounted_terminated_pods::SUCCEEDED, successes),
        (status::FAILED, status::uncounted_terminated_pods::FAILED, failures),
    ] {
        debug_assert!(!added.iter().any(|uid| list.get(job).contains(*uid)), "a Job counts each pod once");
        let (held, released): (Vec<_>, Vec<_>) = list.get(job).partition(|uid| tracked.contains(uid));
        counter.set_or_omit(new, counter.get(job) + count(released.iter()));
        list.set_or_omit(new, [held, added].concat());
    }
}

fn record_indexes(progress: &JobProgress<'_>, new: &mut Object) {
    if !is_indexed(progress.job) {
        return;
    }
    status::SUCCEEDED.set_or_omit(new, progress.succeeded);
    status::COMPLETED_INDEXES.set(new, progress.completed_indexes.to_string());
    if spec::BACKOFF_LIMIT_PER_INDEX.is_set(progress.job) {
        status::FAILED_INDEXES.set(new, progress.failed_indexes.to_string());
    }
}

fn write_ongoing(job: &Object, mut new: Object, now: Timestamp, plan: &mut Plan) {
    let is_suspended = spec::SUSPEND.get(job);
    if is_suspended {
        // The deadline starts anew when the Job resumes.
        status::START_TIME.remove(&mut new);
    }
    if is_suspended == condition::is_true(job, "Suspended") {
        return plan.update_status(job, new);
    }
    let (status, reason, event, message) = if is_suspended {
        (True, "JobSuspended", "Suspended", "Job suspended")
    } else {
        (False, "JobResumed", "Resumed", "Job resumed")
    };
    conditions::set(
        &mut new,
        &NewCondition { kind: "Suspended", status, reason, message: message.to_owned() },
        now,
    );
    plan.update_status(job, new);
    plan.record(COMPONENT, job, event, message.to_owned());
}

fn write_ending(
    progress: &JobProgress<'_>,
    verdict: &JobVerdict<'_>,
    mut new: Object,
    now: Timestamp,
    plan: &mut Plan,
) {
    let job = progress.job;
    conditions::set(&mut new, &verdict.interim_condition(), now);
    if progress.pods.iter().any(|pod| pod.is_tracked || pod.is_active() || pod.is_stopping()) {
        return plan.update_status(job, new);
    }
    conditions::set(&mut new, &verdict.final_condition(), now);
    if verdict.outcome == JobOutcome::Success {
        status::COMPLETION_TIME.set(&mut new, now);
        plan.update_status(job, new);
        plan.record(COMPONENT, job, "Completed", "Job completed".to_owned());
    } else {
        plan.update_status(job, new);
        plan.warn(COMPONENT, job, verdict.reason, verdict.message.clone());
    }
}
