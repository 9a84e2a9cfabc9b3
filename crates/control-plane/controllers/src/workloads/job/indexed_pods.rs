//! The pods of an indexed Job. Each carries its index, and how often that index has failed before.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::job::spec;
use xebec_model::object::metadata;
use xebec_model::{CompletionMode, Container, container, env_var, pod};

use super::job_pod::JobPod;
use crate::pods;

const INDEX: &str = "batch.kubernetes.io/job-completion-index";
const COUNTED_FAILURES: &str = "batch.kubernetes.io/job-index-failure-count";
const IGNORED_FAILURES: &str = "batch.kubernetes.io/job-index-ignored-failure-count";
const INDEX_VARIABLE: &str = "JOB_COMPLETION_INDEX";

pub(super) fn is_indexed(job: &Object) -> bool {
    spec::COMPLETION_MODE.is(job, CompletionMode::Indexed)
}

/// The pod's index, if the Job has it.
pub(super) fn index(job: &Object, pod: &Object) -> Option<i64> {
    annotated_number(pod, INDEX).filter(|index| is_indexed(job) && *index < spec::COMPLETIONS.get(job))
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
    pod::spec::HOSTNAME.set(&mut pod, format!("{}-{index}", job.name()));
    metadata::LABELS.insert(&mut pod, INDEX, index.to_string());
    metadata::ANNOTATIONS.insert(&mut pod, INDEX, index.to_string());
    if spec::BACKOFF_LIMIT_PER_INDEX.is_set(job) {
        metadata::ANNOTATIONS.insert(&mut pod, COUNTED_FAILURES, failures.counted.to_string());
    }
    if failures.ignored > 0 {
        metadata::ANNOTATIONS.insert(&mut pod, IGNORED_FAILURES, failures.ignored.to_string());
    }
    for list in [pod::spec::INIT_CONTAINERS, pod::spec::CONTAINERS] {
        list.items_mut(&mut pod).for_each(add_index_variable);
    }
    pod
}

fn add_index_variable(container: &mut Container) {
    if container::ENV.get(container).all(|variable| env_var::NAME.get(variable) != INDEX_VARIABLE) {
        let source = json!({"fieldRef": {"fieldPath": format!("metadata.labels['{INDEX}']")}});
        container::ENV.push(container, json!({"name": INDEX_VARIABLE, "valueFrom": source}));
    }
}
