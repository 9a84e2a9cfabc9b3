//! Pod templates and label selectors, which all workloads share.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_model::field::IntOrText;
use xebec_model::sleep_names::SLEEP_AFTER;
use xebec_model::{
    LabelSelectorSpec, PodTemplateSpec, label_selector_requirement, label_selector_spec, pod_template,
    pod_template_spec, workload,
};
use xebec_schema::equality::is_same_selector;
use xebec_sleep::parse_sleep_after;

use super::pod_spec::{self, PodOwner};
use crate::field_ref::FieldRef;
use crate::{Validation, metadata};

/// The validation of PodTemplates.
pub(crate) struct PodTemplate;

impl Validation for PodTemplate {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        validate(&FieldRef::in_object(object, pod_template::TEMPLATE), PodOwner::Template)
    }
}

/// Validates a template that needs no selector.
pub(super) fn validate(template: &FieldRef<'_, PodTemplateSpec>, owner: PodOwner) -> Vec<FieldError> {
    let mut errors = Vec::new();
    metadata::validate_labels(&template.at(pod_template_spec::metadata::LABELS), &mut errors);
    metadata::validate_annotations(&template.at(pod_template_spec::metadata::ANNOTATIONS), &mut errors);
    errors.extend(pod_spec::validate(&template.at(pod_template_spec::SPEC), owner));
    errors
}

/// Validates the `selector` and the `template`. The selector must match the template's labels.
pub(super) fn validate_workload(object: &Object) -> Vec<FieldError> {
    let mut errors = Vec::new();
    validate_selector(&FieldRef::in_object(object, workload::spec::SELECTOR), &mut errors);
    if errors.is_empty() {
        validate_selector_matches(object, &mut errors);
    }
    errors.extend(validate(&FieldRef::in_object(object, workload::spec::TEMPLATE), PodOwner::LongRunning));
    let deadline = FieldRef::in_object(object, workload::spec::template::spec::ACTIVE_DEADLINE_SECONDS);
    if deadline.is_set() {
        errors.push(deadline.forbidden("activeDeadlineSeconds is not allowed here"));
    }
    errors
}

/// Checks the annotation by which a workload sleeps.
pub(super) fn validate_sleep_after(object: &Object, errors: &mut Vec<FieldError>) {
    let annotation = FieldRef::in_object(object, xebec_model::object::metadata::ANNOTATIONS).key(SLEEP_AFTER);
    if annotation.is_set()
        && let Err(rule) = parse_sleep_after(annotation.text())
    {
        errors.push(annotation.invalid(rule));
    }
}

/// Checks that the `selector` matches the labels of the `template`.
pub(super) fn validate_selector_matches(object: &Object, errors: &mut Vec<FieldError>) {
    let labels = workload::spec::template::metadata::LABELS;
    if !workload::spec::SELECTOR.get(object).parse().matches_labels(labels.get(object)) {
        errors
            .push(FieldRef::in_object(object, labels).invalid("`selector` does not match template `labels`"));
    }
}

/// Validates a required selector that must not be empty.
fn validate_selector(selector: &FieldRef<'_, LabelSelectorSpec>, errors: &mut Vec<FieldError>) {
    if !selector.is_set() {
        errors.push(selector.required(""));
        return;
    }
    if selector.get(label_selector_spec::MATCH_LABELS).is_empty()
        && selector.get(label_selector_spec::MATCH_EXPRESSIONS).is_empty()
    {
        errors.push(selector.invalid("empty selector is invalid: it would select every pod"));
    }
    validate_label_selector(selector, errors);
}

/// Validates `{matchLabels, matchExpressions}`.
pub(crate) fn validate_label_selector(
    selector: &FieldRef<'_, LabelSelectorSpec>,
    errors: &mut Vec<FieldError>,
) {
    metadata::validate_labels(&selector.at(label_selector_spec::MATCH_LABELS), errors);
    for expression in selector.items(label_selector_spec::MATCH_EXPRESSIONS) {
        expression.at(label_selector_requirement::KEY).require(name::qualified, errors);
        let operator = expression.at(label_selector_requirement::OPERATOR);
        let values = expression.at(label_selector_requirement::VALUES);
        operator.require_one_of(&["In", "NotIn", "Exists", "DoesNotExist"], errors);
        match operator.text() {
            "In" | "NotIn" if values.is_empty() => {
                errors.push(values.required("must be specified when `operator` is 'In' or 'NotIn'"));
            }
            "Exists" | "DoesNotExist" if !values.is_empty() => {
                let why = "may not be specified when `operator` is 'Exists' or 'DoesNotExist'";
                errors.push(values.forbidden(why));
            }
            _ => {}
        }
    }
}

/// Checks that `spec.selector` does not change.
pub(super) fn validate_selector_unchanged(new: &Object, old: &Object) -> Vec<FieldError> {
    let selector = |object| FieldRef::in_object(object, workload::spec::SELECTOR);
    let new = selector(new);
    let old = selector(old);
    let changed = !is_same_selector(new.value, old.value);
    changed.then(|| new.invalid("field is immutable")).into_iter().collect()
}

/// Validates a non-negative number or percentage, such as `1` or `25%`.
pub(super) fn validate_count_or_percent(field: &FieldRef<'_, IntOrText>, errors: &mut Vec<FieldError>) {
    field.validate_not_negative(errors);
    let text = field.text();
    let digits = text.strip_suffix('%').unwrap_or_default();
    if field.value.is_string() && (digits.is_empty() || digits.bytes().any(|b| !b.is_ascii_digit())) {
        errors.push(field.invalid("a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%',  or '93%', regex used for validation is '[0-9]+%')"));
    }
}

/// Checks that a percentage is at most 100.
pub(super) fn validate_at_most_all(field: &FieldRef<'_, IntOrText>, errors: &mut Vec<FieldError>) {
    let percent = field.text().strip_suffix('%').and_then(|digits| digits.parse::<u64>().ok());
    if percent.is_some_and(|percent| percent > 100) {
        errors.push(field.invalid("must not be greater than 100%"));
    }
}

/// Whether the value is 0 or `0%`.
pub(super) fn is_zero(field: &FieldRef<'_, IntOrText>) -> bool {
    field.int() == Some(0) || field.text().trim_start_matches('0') == "%"
}
