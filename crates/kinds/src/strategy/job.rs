//! Jobs.

mod template_update;

use serde_json::{Map, Value};
use xebec_api::error::FieldError;
use xebec_api::object::{Object, list};
use xebec_api::time;

use super::defaults::{ensure_map, items_mut, map_mut, set_default, spec};
use super::pod_spec::PodOwner;
use super::pod_template::{self, number, wide_cells};
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

const UID_LABEL: &str = "batch.kubernetes.io/controller-uid";
const NAME_LABEL: &str = "batch.kubernetes.io/job-name";

/// Immutable fields, in addition to the selector and the template.
const IMMUTABLE_FIELDS: [&str; 5] =
    ["completionMode", "podFailurePolicy", "backoffLimitPerIndex", "managedBy", "successPolicy"];

/// The strategy of Jobs.
pub(crate) struct Job;

impl Strategy for Job {
    fn default_fields(&self, object: &mut Object) {
        let (uid, name) = (object.uid().to_owned(), object.name().to_owned());
        let Some(spec) = spec(object) else { return };
        default_spec(spec);
        if !uid.is_empty() && spec.get("manualSelector") != Some(&Value::Bool(true)) {
            generate_selector(spec, &uid, &name);
        }
        pod_template::default_own_labels(object);
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::field(object, "spec");
        let mut errors = Vec::new();
        for field in
            ["parallelism", "completions", "activeDeadlineSeconds", "backoffLimit", "ttlSecondsAfterFinished"]
        {
            spec.key(field).validate_not_negative(&mut errors);
        }
        spec.key("completionMode").validate_one_of(&["NonIndexed", "Indexed"], &mut errors);
        if spec.text_of("completionMode") == "Indexed" && !spec.key("completions").is_set() {
            errors.push(spec.key("completions").required("when completion mode is Indexed"));
        }
        pod_template::validate_label_selector(&spec.key("selector"), &mut errors);
        errors.extend(pod_template::validate(&spec.key("template"), PodOwner::Job));
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = pod_template::validate_selector_unchanged(new, old);
        let is_changeable = template_update::is_allowed(old);
        let (new, old) = (FieldRef::field(new, "spec"), FieldRef::field(old, "spec"));
        for field in IMMUTABLE_FIELDS {
            new.key(field).validate_immutable(&old.key(field), &mut errors);
        }
        template_update::validate(&new.key("template"), &old.key("template"), is_changeable, &mut errors);
        if new.text_of("completionMode") != "Indexed" {
            new.key("completions").validate_immutable(&old.key("completions"), &mut errors);
        }
        errors
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        (field == "status.successful").then(|| number(object, &["status", "succeeded"]).to_string())
    }

    fn columns(&self) -> &'static [Column] {
        const {
            &[
                Column::new("STATUS"),
                Column::new("COMPLETIONS"),
                Column::new("DURATION"),
                Column::wide("CONTAINERS"),
                Column::wide("IMAGES"),
                Column::wide("SELECTOR"),
            ]
        }
    }

    fn cells(&self, object: &Object, now: i64) -> Vec<String> {
        let done = number(object, &["status", "succeeded"]);
        let completions = object.get(&["spec", "completions"]).and_then(Value::as_i64);
        let parallelism = number(object, &["spec", "parallelism"]);
        let completions = match completions {
            Some(desired) => format!("{done}/{desired}"),
            None if parallelism > 1 => format!("{done}/1 of {parallelism}"),
            None => format!("{done}/1"),
        };
        [status(object), completions, duration(object, now)].into_iter().chain(wide_cells(object)).collect()
    }
}

/// Sets the defaults of a Job's spec.
fn default_spec(spec: &mut Map<String, Value>) {
    if !spec.contains_key("completions") && !spec.contains_key("parallelism") {
        set_default(spec, "completions", 1);
    }
    set_default(spec, "parallelism", 1);
    // With a limit per index there is no overall limit.
    let limit = if spec.contains_key("backoffLimitPerIndex") { i32::MAX } else { 6 };
    set_default(spec, "backoffLimit", limit);
    set_default(spec, "completionMode", "NonIndexed");
    set_default(spec, "suspend", false);
    set_default(spec, "manualSelector", false);
    let replacement = if spec.contains_key("podFailurePolicy") { "Failed" } else { "TerminatingOrFailed" };
    set_default(spec, "podReplacementPolicy", replacement);
    default_template(spec);
}

/// Sets the defaults of a CronJob's template. The others are set when a Job is created.
pub(super) fn default_template(spec: &mut Map<String, Value>) {
    pod_template::default_fields(spec);
    let Some(policy) = map_mut(spec, "podFailurePolicy") else { return };
    for rule in items_mut(policy, "rules") {
        items_mut(rule, "onPodConditions").for_each(|pattern| set_default(pattern, "status", "True"));
    }
}

/// Generates the selector and the pod labels from the Job's uid.
fn generate_selector(spec: &mut Map<String, Value>, uid: &str, name: &str) {
    if let Some(labels) =
        ensure_map(spec, "selector").and_then(|selector| ensure_map(selector, "matchLabels"))
    {
        set_default(labels, UID_LABEL, uid);
    }
    let template = ensure_map(spec, "template").and_then(|template| ensure_map(template, "metadata"));
    let Some(labels) = template.and_then(|metadata| ensure_map(metadata, "labels")) else { return };
    for (key, value) in [(UID_LABEL, uid), (NAME_LABEL, name), ("controller-uid", uid), ("job-name", name)] {
        set_default(labels, key, value);
    }
}

fn status(job: &Object) -> String {
    let is_true = |kind: &str| {
        xebec_api::pod::condition(job, kind).is_some_and(|c| c.get("status") == Some(&"True".into()))
    };
    for condition in ["Complete", "Failed", "Suspended", "FailureTarget", "SuccessCriteriaMet"] {
        if is_true(condition) {
            return condition.to_owned();
        }
    }
    if job.is_terminating() { "Terminating" } else { "Running" }.to_owned()
}

fn duration(job: &Object, now: i64) -> String {
    let Some(started) = time::parse(job.text(&["status", "startTime"])) else { return String::new() };
    let failed = list(job, &["status", "conditions"]).find(|c| c.get("type") == Some(&"Failed".into()));
    let failed = failed.and_then(|c| c.get("lastTransitionTime")?.as_str()).unwrap_or_default();
    let completed = job.text(&["status", "completionTime"]);
    let end = time::parse(if completed.is_empty() { failed } else { completed });
    let end = end.map_or(now, |end| end.as_second());
    time::human_duration(end - started.as_second())
}
