//! Jobs.

pub(super) mod job_spec;
mod job_status;
mod outcome_policies;
mod template_update;

use serde_json::{Map, Value};
use xebec_api::error::FieldError;
use xebec_api::object::{Object, list};
use xebec_api::selector::LabelSelector;
use xebec_api::{name, time};

use super::defaults::{ensure_map, items_mut, map_mut, set_default, spec};
use super::pod_template::{self, number, wide_cells};
use crate::batch::has_condition;
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};
use crate::unsupported::drop_disabled_fields;

const UID_LABEL: &str = "batch.kubernetes.io/controller-uid";
const NAME_LABEL: &str = "batch.kubernetes.io/job-name";

/// Immutable fields, in addition to the selector and the template.
const IMMUTABLE_FIELDS: [&str; 5] =
    ["completionMode", "podFailurePolicy", "backoffLimitPerIndex", "managedBy", "successPolicy"];

/// The strategy of Jobs.
pub(crate) struct Job;

impl Strategy for Job {
    fn prepare_create(&self, object: &mut Object) {
        drop_disabled_fields("batch.v1.JobSpec", object, None);
    }

    fn prepare_update(&self, new: &mut Object, old: &Object) {
        drop_disabled_fields("batch.v1.JobSpec", new, Some(old));
    }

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
        let (mut errors, selector) = (job_spec::validate(&spec), spec.key("selector"));
        if selector.is_set() {
            pod_template::validate_label_selector(&selector, &mut errors);
            pod_template::validate_selector_matches(&spec, &mut errors);
        } else if spec.key("manualSelector").is_true() {
            errors.push(selector.required("when manualSelector is true"));
        }
        errors.extend(validate_hostnames(object));
        errors
    }

    fn validate_create(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::field(object, "spec");
        let (selector, generated) = (spec.key("selector"), generated_labels(object.uid(), object.name()));
        if spec.key("manualSelector").is_true() || !selector.is_set() {
            return Vec::new();
        }
        let labels = spec.key("template").key("metadata").key("labels");
        let wrong = generated.iter().filter(|(key, value)| labels.text_of(key) != *value);
        let mut errors: Vec<_> = wrong
            .map(|(key, value)| labels.key(key).invalid(&format!("must be '{value}'; remove this label")))
            .collect();
        if !LabelSelector::from_object(selector.value).matches_labels(generated.into_iter()) {
            errors.push(selector.invalid("`selector` not auto-generated; remove it, or set manualSelector"));
        }
        errors
    }

    fn validate_status(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        job_status::validate(new, old)
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = pod_template::validate_selector_unchanged(new, old);
        let is_changeable = template_update::is_allowed(old);
        let (new, old) = (FieldRef::field(new, "spec"), FieldRef::field(old, "spec"));
        for field in IMMUTABLE_FIELDS {
            new.key(field).validate_immutable(&old.key(field), &mut errors);
        }
        template_update::validate(&new.key("template"), &old.key("template"), is_changeable, &mut errors);
        let completions = new.key("completions");
        if new.text_of("completionMode") != "Indexed" {
            completions.validate_immutable(&old.key("completions"), &mut errors);
        } else if ![old.key("completions").int(), new.key("parallelism").int()].contains(&completions.int()) {
            errors.push(completions.invalid("can only be modified in tandem with spec.parallelism"));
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
    for (key, value) in generated_labels(uid, name) {
        set_default(labels, key, value);
    }
}

fn generated_labels<'a>(uid: &'a str, name: &'a str) -> [(&'a str, &'a str); 4] {
    [(UID_LABEL, uid), (NAME_LABEL, name), ("controller-uid", uid), ("job-name", name)]
}

/// The pods of an indexed Job have the host names `NAME-INDEX`.
fn validate_hostnames(job: &Object) -> Option<FieldError> {
    let completions = number(job, &["spec", "completions"]);
    if job.text(&["spec", "completionMode"]) != "Indexed" || completions <= 0 {
        return None;
    }
    let longest = format!("{}-{}", job.name(), completions - 1);
    let why = format!("the pod host name {longest} would be invalid: {}", name::dns_label(&longest).err()?);
    Some(FieldRef::field(job, "metadata").key("name").invalid(&why))
}

fn status(job: &Object) -> String {
    let states = ["Complete", "Failed", "Terminating", "Suspended", "FailureTarget", "SuccessCriteriaMet"];
    let applies =
        |state: &&str| if *state == "Terminating" { job.is_terminating() } else { has_condition(job, state) };
    states.into_iter().find(applies).unwrap_or("Running").to_owned()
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
