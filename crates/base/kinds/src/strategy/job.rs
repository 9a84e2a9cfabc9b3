//! Jobs.

pub(super) mod job_spec;

use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_model::field::{Field, Map, Text};
use xebec_model::job::{self, spec, status};
use xebec_model::{CompletionMode, PodReplacementPolicy, condition};

use super::pod_template::{self, wide_columns};
use crate::resource::{Column, Strategy};

const UID_LABEL: &str = "batch.kubernetes.io/controller-uid";
const NAME_LABEL: &str = "batch.kubernetes.io/job-name";

/// The strategy of Jobs.
pub(crate) struct Job;

impl Strategy for Job {
    fn default_fields(&self, object: &mut Object) {
        default_spec(object);
        if !object.uid().is_empty() && !spec::MANUAL_SELECTOR.get(object) {
            generate_selector(object);
        }
        pod_template::default_own_labels(object);
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        (field == "status.successful").then(|| status::SUCCEEDED.get(object).to_string())
    }

    fn columns(&self, object: &Object, now: i64) -> Vec<Column> {
        let done = status::SUCCEEDED.get(object);
        let parallelism = spec::PARALLELISM.get(object);
        let completions = match spec::COMPLETIONS.find(object) {
            Some(desired) => format!("{done}/{desired}"),
            None if parallelism > 1 => format!("{done}/1 of {parallelism}"),
            None => format!("{done}/1"),
        };
        let mut columns = vec![
            Column::new("STATUS", status(object)),
            Column::new("COMPLETIONS", completions),
            Column::new("DURATION", duration(object, now)),
        ];
        columns.extend(wide_columns(object));
        columns
    }
}

fn default_spec(job: &mut Object) {
    if !spec::PARALLELISM.is_set(job) {
        spec::COMPLETIONS.set_default(job, 1);
    }
    spec::PARALLELISM.set_default(job, 1);
    // With a limit per index there is no overall limit.
    let limit = if spec::BACKOFF_LIMIT_PER_INDEX.is_set(job) { i32::MAX } else { 6 };
    spec::BACKOFF_LIMIT.set_default(job, limit);
    spec::COMPLETION_MODE.set_default(job, CompletionMode::NonIndexed);
    spec::SUSPEND.set_default(job, false);
    spec::MANUAL_SELECTOR.set_default(job, false);
    let replacement = if spec::POD_FAILURE_POLICY.is_set(job) {
        PodReplacementPolicy::Failed
    } else {
        PodReplacementPolicy::TerminatingOrFailed
    };
    spec::POD_REPLACEMENT_POLICY.set_default(job, replacement);
    job_spec::default_fields(job::SPEC.ensure(job));
}

/// Generates the selector and the pod labels from the Job's uid.
fn generate_selector(job: &mut Object) {
    let uid = job.uid().to_owned();
    let name = job.name().to_owned();
    let mut default_label = |labels: Field<Object, Map<Text>>, key, value| {
        if labels.get(job).text(key).is_empty() {
            labels.insert(job, key, value);
        }
    };
    default_label(spec::selector::MATCH_LABELS, UID_LABEL, uid.as_str());
    for (key, value) in generated_labels(&uid, &name) {
        default_label(spec::template::metadata::LABELS, key, value);
    }
}

/// The labels that the pods of a Job get, unless it has a manual selector.
#[must_use]
pub fn generated_labels<'a>(uid: &'a str, name: &'a str) -> [(&'a str, &'a str); 4] {
    [(UID_LABEL, uid), (NAME_LABEL, name), ("controller-uid", uid), ("job-name", name)]
}

fn status(job: &Object) -> String {
    let states = ["Complete", "Failed", "Terminating", "Suspended", "FailureTarget", "SuccessCriteriaMet"];
    let applies = |state: &&str| {
        if *state == "Terminating" { job.is_terminating() } else { condition::is_true(job, state) }
    };
    states.into_iter().find(applies).unwrap_or("Running").to_owned()
}

fn duration(job: &Object, now: i64) -> String {
    let Some(started) = status::START_TIME.find(job) else { return String::new() };
    let failed = condition::LAST_TRANSITION_TIME.text(condition::get(job, "Failed"));
    let completed = status::COMPLETION_TIME.text(job);
    let end = time::parse(if completed.is_empty() { failed } else { completed });
    let end = end.map_or(now, |end| end.as_second());
    time::human_duration(end - started.as_second())
}
