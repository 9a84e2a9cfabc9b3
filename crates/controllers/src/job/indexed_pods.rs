//! The pods of an indexed Job. Each carries its index, and how often that index has failed before.

use jiff::Timestamp;
use serde_json::{Value, json};
use xebec_api::object::Object;

use super::job_pod::JobPod;
use crate::fields::{container, job, object, pod};
use crate::pods;

const INDEX: &str = "batch.kubernetes.io/job-completion-index";
const COUNTED_FAILURES: &str = "batch.kubernetes.io/job-index-failure-count";
const IGNORED_FAILURES: &str = "batch.kubernetes.io/job-index-ignored-failure-count";
const INDEX_VARIABLE: &str = "JOB_COMPLETION_INDEX";

pub(super) fn is_indexed(job: &Object) -> bool {
    job::COMPLETION_MODE.get(job) == "Indexed"
}

/// The pod's index, if the Job has it.
pub(super) fn index(job: &Object, pod: &Object) -> Option<i64> {
    annotated_number(pod, INDEX).filter(|index| is_indexed(job) && *index < job::COMPLETIONS.get(job))
}

fn annotated_number(pod: &Object, key: &str) -> Option<i64> {
    pod.annotation(key)?.parse::<u32>().ok().map(i64::from)
}

/// How often an index has failed.
#[derive(Clone, Copy, Default)]
pub(super) struct IndexFailures {
    pub(super) counted: i64,
    ignored: i64,
}

impl IndexFailures {
    /// The failures before this pod, and its own.
    pub(super) fn from_pod(pod: &JobPod<'_>) -> Self {
        let before = |key| annotated_number(pod.object, key).unwrap_or_default();
        Self {
            counted: before(COUNTED_FAILURES) + i64::from(pod.is_counted_failure()),
            ignored: before(IGNORED_FAILURES) + i64::from(pod.has_failed() && !pod.is_counted_failure()),
        }
    }

    pub(super) fn total(self) -> i64 {
        self.counted + self.ignored
    }
}

/// Builds the next pod of an index.
pub(super) fn build(job: &Object, index: i64, failures: IndexFailures, now: Timestamp) -> Object {
    let salt = usize::try_from(index).unwrap_or_default();
    let mut pod = pods::from_template_with_infix(job, &format!("-{index}"), now, &salt.to_be_bytes());
    pod::HOSTNAME.set(&mut pod, format!("{}-{index}", job.name()));
    object::LABELS.insert(&mut pod, INDEX, index.to_string());
    object::ANNOTATIONS.insert(&mut pod, INDEX, index.to_string());
    if job::BACKOFF_LIMIT_PER_INDEX.find(job).is_some() {
        object::ANNOTATIONS.insert(&mut pod, COUNTED_FAILURES, failures.counted.to_string());
    }
    if failures.ignored > 0 {
        object::ANNOTATIONS.insert(&mut pod, IGNORED_FAILURES, failures.ignored.to_string());
    }
    for list in [pod::INIT_CONTAINERS, pod::CONTAINERS] {
        let containers = list.get(&pod).iter().cloned().map(with_index_variable).collect();
        list.set_or_omit(&mut pod, containers);
    }
    pod
}

fn with_index_variable(mut container: Value) -> Value {
    if container::ENV
        .get(&container)
        .iter()
        .all(|variable| container::ENV_NAME.get(variable) != INDEX_VARIABLE)
    {
        let source = json!({"fieldRef": {"fieldPath": format!("metadata.labels['{INDEX}']")}});
        container::ENV.push(&mut container, json!({"name": INDEX_VARIABLE, "valueFrom": source}));
    }
    container
}
