//! Which pods a Job has too many, and which it lacks.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::job::spec;
use xebec_model::object::metadata;
use xebec_model::{PodPhase, pod};

use super::indexed_pods::{self, IndexFailures, is_indexed};
use super::job_pod::{JobPod, PodOutcome};
use super::progress::JobProgress;
use super::{MAX_PODS_PER_PLAN, backoff};
use crate::plan::Plan;
use crate::pods;
use crate::workloads::count;

fn desired_active(progress: &JobProgress<'_>) -> usize {
    let parallelism = spec::PARALLELISM.find(progress.job).unwrap_or(1);
    let desired = match spec::COMPLETIONS.find(progress.job) {
        _ if spec::SUSPEND.get(progress.job) => 0,
        Some(completions) => parallelism.min(completions - progress.succeeded),
        // The first success says that the work queue is empty. The other pods finish their items.
        None if progress.succeeded > 0 => count(progress.active()),
        None => parallelism,
    };
    usize::try_from(desired).unwrap_or_default()
}

/// The active pods to keep, and those to delete. The pods that have come furthest stay.
pub(super) fn split_active<'a>(progress: &JobProgress<'a>) -> (Vec<&'a JobPod<'a>>, Vec<&'a JobPod<'a>>) {
    let mut active: Vec<_> = progress.active().collect();
    active.sort_by_cached_key(|&&JobPod { object: pod, .. }| {
        let stage = (
            pod::node_name(pod).is_some(),
            pod::status::PHASE.is(pod, PodPhase::Running),
            pod::is_ready(pod),
        );
        (Reverse(stage), metadata::CREATION_TIMESTAMP.find(pod))
    });
    let mut taken = BTreeSet::new();
    let (mut kept, mut surplus): (Vec<_>, Vec<_>) = active.into_iter().partition(|pod| {
        !is_indexed(progress.job)
            || pod.index.is_some_and(|index| progress.is_open(index) && taken.insert(index))
    });
    surplus.extend(kept.split_off(desired_active(progress).min(kept.len())));
    (kept, surplus)
}

fn present<'a>(progress: &JobProgress<'a>) -> impl Iterator<Item = &'a JobPod<'a>> + use<'a> {
    progress.pods.iter().filter(|pod| pod.outcome == PodOutcome::Open)
}

pub(super) fn count_missing(progress: &JobProgress<'_>) -> usize {
    desired_active(progress).saturating_sub(present(progress).count())
}

/// The pods to create now, at most `allowed`, each built on demand. Requeues the Job for those that back off.
pub(super) fn missing_pods<'a>(
    progress: &JobProgress<'a>,
    allowed: usize,
    now: Timestamp,
    plan: &mut Plan,
) -> Box<dyn Iterator<Item = Object> + 'a> {
    let job = progress.job;
    let missing = count_missing(progress).min(MAX_PODS_PER_PLAN);
    let mut must_wait = |retry_time: Option<Timestamp>| {
        retry_time.filter(|time| *time > now).inspect(|time| plan.requeue_at(*time, now)).is_some()
    };
    let backs_off_by_index = is_indexed(job) && spec::BACKOFF_LIMIT_PER_INDEX.is_set(job);
    if !backs_off_by_index && must_wait(backoff::job_retry_time(progress.pods)) {
        return Box::new(std::iter::empty());
    }
    if !is_indexed(job) {
        return Box::new((0..missing.min(allowed)).map(move |salt| pods::from_template(job, now, salt)));
    }
    let finished = progress.completed_indexes.union(&progress.failed_indexes);
    let taken = finished.union(&present(progress).filter_map(|pod| pod.index).collect());
    let if_due = |index| {
        let latest = progress.latest_attempts.get(&index).copied();
        let failures = latest.map(IndexFailures::from_pod).unwrap_or_default();
        (!must_wait(latest.and_then(backoff::index_retry_time))).then_some((index, failures))
    };
    let due = taken.missing(spec::COMPLETIONS.get(job)).take(missing).filter_map(if_due);
    let due: Vec<_> = due.take(allowed).collect();
    Box::new(due.into_iter().map(move |(index, failures)| indexed_pods::build(job, index, failures, now)))
}
