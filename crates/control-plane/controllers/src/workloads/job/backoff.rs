//! The delay before a failed pod is replaced. It is computed from the pods, so a new leader keeps it.

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::backoff::Backoff;
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata;
use xebec_model::{container_status, pod};

use super::add_seconds;
use super::indexed_pods::IndexFailures;
use super::job_pod::{JobPod, PodOutcome};
use crate::conditions;
use crate::workloads::count;

const BACKOFF: Backoff = Backoff::new(Duration::from_secs(10), Duration::from_secs(600));

/// When the Job may create pods again. A success ends a series of failures.
pub(super) fn job_retry_time(pods: &[JobPod<'_>]) -> Option<Timestamp> {
    let successes = pods.iter().filter(|pod| pod.outcome == PodOutcome::Succeeded);
    let last_success = successes.filter_map(|pod| end_time(pod.object)).max();
    let failures = pods.iter().filter(|pod| pod.has_failed() && !pod.object.is_terminating());
    let series = failures.filter_map(|pod| end_time(pod.object)).filter(|end| Some(*end) >= last_success);
    add_seconds(series.clone().max(), delay_seconds(count(series)))
}

/// When an index may get the successor of this pod.
pub(super) fn index_retry_time(latest: &JobPod<'_>) -> Option<Timestamp> {
    add_seconds(end_time(latest.object), delay_seconds(IndexFailures::from_pod(latest).total()))
}

/// `None` without a failure.
fn delay_seconds(failures: i64) -> Option<i64> {
    let failures = u32::try_from(failures).ok().filter(|failures| *failures > 0)?;
    Some(BACKOFF.wait_after(failures).as_secs().cast_signed())
}

fn end_time(pod: &Object) -> Option<Timestamp> {
    let last_exit = pod::regular_container_statuses(pod)
        .filter_map(|status| container_status::state::terminated::FINISHED_AT.find(status))
        .max();
    last_exit
        .or_else(|| conditions::transition_time(pod, "Ready"))
        .or_else(|| metadata::CREATION_TIMESTAMP.find(pod))
}
