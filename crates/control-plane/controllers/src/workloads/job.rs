//! Job: runs pods until enough of them succeed, and deletes the finished Job after its time to live.
//!
//! Each pod counts exactly once, wherever a plan is interrupted:
//!
//! 1. A finalizer holds the pod from its creation.
//! 2. When the pod ends, the status records its uid as uncounted, or its index as complete.
//! 3. The finalizer is removed.
//! 4. One write moves the uid from the list to the counter.
//!
//! So every plan writes the status before it touches a pod.

mod backoff;
mod failure_policy;
mod indexed_pods;
mod job_pod;
mod job_status;
mod parallelism;
mod progress;
pub(crate) mod tracking;
mod verdict;

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use xebec_apimachinery::object::Object;
use xebec_kinds::batch::{external_controller, final_condition};
use xebec_model::job::spec;

use self::job_pod::JobPod;
use self::progress::JobProgress;
use self::verdict::JobVerdict;
use crate::api::namespace::is_namespace_terminating;
use crate::conditions;
use crate::controller::{Controller, ObjectKey};
use crate::owner::{candidates, claim, owner_selector};
use crate::plan::Plan;
use crate::resources::{JOBS, PODS};
use crate::view::ClusterView;
use crate::workloads::pod_creation::{self, MAX_PODS_PER_PLAN};
use crate::workloads::replica_set::owner_keys;
use crate::workloads::{delete_pod, sole_writer};

const COMPONENT: &str = "job-controller";

/// The Job controller.
pub(crate) struct Job;

impl Controller for Job {
    fn name(&self) -> &'static str {
        "job"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            JOBS => vec![ObjectKey::from_object(JOBS, object)],
            PODS => owner_keys(view, object, "Job", JOBS),
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let job = view.get(JOBS, &key.namespace, &key.name);
        let Some(job) = job.filter(|job| !job.is_terminating()) else { return plan };
        if let Some(kind) = final_condition(&job) {
            match add_seconds(
                conditions::transition_time(&job, kind),
                spec::TTL_SECONDS_AFTER_FINISHED.find(&job),
            ) {
                Some(expiry) if expiry <= now => plan.delete_in_foreground(JOBS, &job),
                Some(expiry) => plan.requeue_at(expiry, now),
                None => {}
            }
        } else if external_controller(&job).is_none() && !is_namespace_terminating(view, job.namespace()) {
            sync(view, key, &job, now, &mut plan);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(JOBS)
    }
}

fn sync(view: &dyn ClusterView, key: &ObjectKey, job: &Object, now: Timestamp, plan: &mut Plan) {
    let owned = claim_pods(view, job, plan);
    if !plan.actions.is_empty() {
        // A second write of these pods would conflict, and a released pod no longer wakes the Job.
        return plan.requeue(Duration::ZERO);
    }
    let pods = JobPod::from_pods(job, &owned);
    let progress = JobProgress::new(job, &pods);
    let verdict = JobVerdict::decide(&progress, now);
    let recorded = job_status::update(&progress, verdict.as_ref(), now, plan);
    recorded.iter().for_each(|pod| tracking::release(pod.object, plan));
    if verdict.is_some() {
        // Only pods that the status has recorded are deleted now. Deleting the others would change how they
        // count, so they wait for a later plan.
        let released = pods.iter().filter(|pod| !pod.is_tracked).chain(recorded);
        let active = released.filter(|pod| pod.is_active()).take(MAX_PODS_PER_PLAN);
        return active.for_each(|pod| delete_pod(COMPONENT, job, pod.object, plan));
    }
    if let Some(deadline) = verdict::deadline(job) {
        plan.requeue_at(deadline, now);
    }
    let (kept, surplus) = parallelism::split_active(&progress);
    // Adopted pods lack the finalizer.
    for pod in kept.iter().filter(|pod| !pod.is_tracked).take(MAX_PODS_PER_PLAN) {
        plan.update(pod.object, tracking::with_finalizer(pod.object));
    }
    for pod in surplus.iter().take(MAX_PODS_PER_PLAN) {
        // Without the finalizer, the deletion is no failure.
        tracking::release(pod.object, plan);
        delete_pod(COMPONENT, job, pod.object, plan);
    }
    if surplus.is_empty() && parallelism::count_missing(&progress) > 0 {
        let allowed = pod_creation::allowed_count(view, key, COMPONENT, job, &owned, plan);
        let missing = parallelism::missing_pods(&progress, allowed, now, plan);
        let missing = missing.map(|pod| sole_writer::hold_if_needed(view, job, pod, now));
        create_pods(job, missing, view.last_rejection(key), plan);
    }
}

/// The Job's pods. An earlier release stored Jobs whose selector is missing or does not match the
/// template. They would release each pod that they create, so only owner references count for them.
fn claim_pods(view: &dyn ClusterView, job: &Object, plan: &mut Plan) -> Vec<Object> {
    let mut found = candidates(view, PODS, job);
    if owner_selector(job).is_some_and(|selector| selector.matches(&xebec_model::pod::from_workload(job))) {
        return claim(job, found, plan);
    }
    found.retain(|pod| pod.controller_uid() == Some(job.uid()));
    found
}

fn create_pods(job: &Object, pods: impl Iterator<Item = Object>, rejection: Option<String>, plan: &mut Plan) {
    let mut pods = pods.peekable();
    if let Some(error) = rejection
        && pods.peek().is_some()
    {
        plan.warn(COMPONENT, job, "FailedCreate", format!("Error creating: {error}"));
    }
    for pod in plan.create_while_room(pods.map(|pod| tracking::with_finalizer(&pod))) {
        plan.record(COMPONENT, job, "SuccessfulCreate", format!("Created pod: {}", pod.name()));
    }
}

/// `None` stands for never, as does a time beyond the calendar.
fn add_seconds(start: Option<Timestamp>, seconds: Option<i64>) -> Option<Timestamp> {
    start?.checked_add(SignedDuration::from_secs(seconds?)).ok()
}

#[cfg(test)]
mod tests;
