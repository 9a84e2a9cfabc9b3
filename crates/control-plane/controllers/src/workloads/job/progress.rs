//! How far a Job has come: its status, plus the pods that the status has yet to record.

use std::collections::BTreeMap;

use xebec_apimachinery::object::Object;
use xebec_kinds::batch::IndexSet;
use xebec_model::job::{spec, status};

use super::failure_policy::FailureAction;
use super::indexed_pods::{IndexFailures, is_indexed};
use super::job_pod::{JobPod, PodOutcome};
use crate::workloads::count;

/// A Job, its pods and their totals.
pub(super) struct JobProgress<'a> {
    pub(super) job: &'a Object,
    pub(super) pods: &'a [JobPod<'a>],
    pub(super) succeeded: i64,
    pub(super) failed: i64,
    pub(super) completed_indexes: IndexSet,
    pub(super) failed_indexes: IndexSet,
    /// The newest pod of each index. Empty without `backoffLimitPerIndex`.
    pub(super) latest_attempts: BTreeMap<i64, &'a JobPod<'a>>,
}

impl<'a> JobProgress<'a> {
    pub(super) fn new(job: &'a Object, pods: &'a [JobPod<'a>]) -> Self {
        let stored = |text| IndexSet::from_stored(text, spec::COMPLETIONS.get(job));
        let unrecorded = pods.iter().filter(|pod| pod.awaits_record);
        let successes = unrecorded.clone().filter(|pod| pod.outcome == PodOutcome::Succeeded);
        let failures = unrecorded.filter(|pod| pod.is_counted_failure());

        // An index keeps its first result, so the two sets never overlap.
        let failed_before = stored(status::FAILED_INDEXES.get(job));
        let completed =
            successes.clone().filter_map(|pod| pod.index).filter(|index| !failed_before.contains(*index));
        let completed_indexes = stored(status::COMPLETED_INDEXES.get(job)).union(&completed.collect());
        let exhausted = failures.clone().filter(|pod| fails_index(job, pod)).filter_map(|pod| pod.index);
        let failed_indexes =
            failed_before.union(&exhausted.filter(|index| !completed_indexes.contains(*index)).collect());

        let succeeded = if is_indexed(job) {
            completed_indexes.count()
        } else {
            status::SUCCEEDED.get(job)
                + count(status::uncounted_terminated_pods::SUCCEEDED.get(job))
                + count(successes)
        };
        let failed = status::FAILED.get(job)
            + count(status::uncounted_terminated_pods::FAILED.get(job))
            + count(failures);
        let latest_attempts = latest_attempts(job, pods);
        Self { job, pods, succeeded, failed, completed_indexes, failed_indexes, latest_attempts }
    }

    pub(super) fn active(&self) -> impl Iterator<Item = &'a JobPod<'a>> + use<'a> {
        self.pods.iter().filter(|pod| pod.is_active())
    }

    /// Whether an index has no result yet.
    pub(super) fn is_open(&self, index: i64) -> bool {
        !self.completed_indexes.contains(index) && !self.failed_indexes.contains(index)
    }

    /// Whether only this pod knows how often its index has failed. It must stay until it is replaced.
    pub(super) fn needs_failure_count(&self, pod: &JobPod<'_>) -> bool {
        let latest =
            pod.index.filter(|index| self.is_open(*index)).and_then(|index| self.latest_attempts.get(&index));
        latest.is_some_and(|latest| latest.object.uid() == pod.object.uid())
    }
}

fn fails_index(job: &Object, pod: &JobPod<'_>) -> bool {
    spec::BACKOFF_LIMIT_PER_INDEX.find(job).is_some_and(|limit| {
        pod.outcome == PodOutcome::Failed(FailureAction::FailIndex)
            || IndexFailures::from_pod(pod).counted > limit
    })
}

fn latest_attempts<'a>(job: &Object, pods: &'a [JobPod<'a>]) -> BTreeMap<i64, &'a JobPod<'a>> {
    let mut latest = BTreeMap::new();
    if spec::BACKOFF_LIMIT_PER_INDEX.is_set(job) {
        // A pod that the controller stopped was no attempt.
        let mut attempts: Vec<_> =
            pods.iter().filter(|pod| pod.is_tracked || !pod.object.is_terminating()).collect();
        attempts.sort_by_cached_key(|pod| (IndexFailures::from_pod(pod).total(), !pod.has_failed()));
        latest.extend(attempts.into_iter().filter_map(|pod| Some((pod.index?, pod))));
    }
    latest
}
