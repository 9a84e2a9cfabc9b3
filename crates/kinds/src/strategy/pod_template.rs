//! Pod templates and label selectors, which all workloads share.

use serde_json::{Map, Value};
use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::Object;
use xebec_api::selector::LabelSelector;
use xebec_schema::equality::is_same_selector;

use super::defaults::{ensure_map, map_mut, set_default};
use super::pod_spec::{self, PodOwner};
use crate::field_ref::FieldRef;
use crate::metadata;
use crate::resource::Strategy;

/// The strategy of PodTemplates.
pub(crate) struct PodTemplate;

impl Strategy for PodTemplate {
    fn default_fields(&self, object: &mut Object) {
        default_fields(object.as_map_mut());
    }
}

/// Sets the defaults of the `template` in a workload's spec.
pub(super) fn default_fields(spec: &mut Map<String, Value>) {
    if let Some(pod) = map_mut(spec, "template").and_then(|template| ensure_map(template, "spec")) {
        pod_spec::default_fields(pod);
    }
}

/// Copies the labels of the template to a workload without labels.
pub(super) fn default_own_labels(object: &mut Object) {
    if object.labels().next().is_some() {
        return;
    }
    let labels = object.get(&["spec", "template", "metadata", "labels"]).and_then(Value::as_object);
    if let Some(labels) = labels.filter(|labels| !labels.is_empty()).cloned() {
        object.set(&["metadata", "labels"], labels);
    }
}

/// Validates a template that needs no selector.
pub(super) fn validate(template: &FieldRef<'_>, owner: PodOwner) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let template_metadata = template.key("metadata");
    metadata::validate_labels(&template_metadata.key("labels"), &mut errors);
    metadata::validate_annotations(&template_metadata.key("annotations"), &mut errors);
    errors.extend(pod_spec::validate(&template.key("spec"), owner));
    errors
}

/// Validates a spec with `selector` and `template`. The selector must match the template's labels.
pub(super) fn validate_workload(spec: &FieldRef<'_>) -> Vec<FieldError> {
    let mut errors = Vec::new();
    validate_selector(&spec.key("selector"), &mut errors);
    if errors.is_empty() {
        validate_selector_matches(spec, &mut errors);
    }
    errors.extend(validate(&spec.key("template"), PodOwner::LongRunning));
    let deadline = spec.key("template").key("spec").key("activeDeadlineSeconds");
    if deadline.is_set() {
        errors.push(deadline.forbidden("activeDeadlineSeconds is not allowed here"));
    }
    errors
}

/// Checks that the `selector` of a spec matches the labels of its `template`.
pub(super) fn validate_selector_matches(spec: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let parsed = LabelSelector::from_object(spec.key("selector").value);
    let labels = spec.key("template").key("metadata").key("labels");
    let pairs = labels.map().into_iter().flatten().filter_map(|(k, v)| Some((k.as_str(), v.as_str()?)));
    if !parsed.matches_labels(pairs) {
        errors.push(labels.invalid("`selector` does not match template `labels`"));
    }
}

/// Validates a required selector that must not be empty.
pub(super) fn validate_selector(selector: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    if !selector.is_set() {
        errors.push(selector.required(""));
        return;
    }
    if selector.key("matchLabels").is_empty() && selector.key("matchExpressions").is_empty() {
        errors.push(selector.invalid("empty selector is invalid: it would select every pod"));
    }
    validate_label_selector(selector, errors);
}

/// Validates `{matchLabels, matchExpressions}`.
pub(super) fn validate_label_selector(selector: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    metadata::validate_labels(&selector.key("matchLabels"), errors);
    for expression in selector.items("matchExpressions") {
        expression.key("key").require(name::qualified, errors);
        let (operator, values) = (expression.key("operator"), expression.key("values"));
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
    let selector = |object| FieldRef::field(object, "spec").key("selector");
    let (new, old) = (selector(new), selector(old));
    let changed = !is_same_selector(new.value, old.value);
    changed.then(|| new.invalid("field is immutable")).into_iter().collect()
}

/// Validates a non-negative number or percentage, such as `1` or `25%`.
pub(super) fn validate_count_or_percent(field: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    field.validate_not_negative(errors);
    let text = field.text();
    let digits = text.strip_suffix('%').unwrap_or_default();
    if field.value.is_string() && (digits.is_empty() || digits.bytes().any(|b| !b.is_ascii_digit())) {
        errors.push(field.invalid("a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%',  or '93%', regex used for validation is '[0-9]+%')"));
    }
}

/// Checks that a percentage is at most 100.
pub(super) fn validate_at_most_all(field: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let percent = field.text().strip_suffix('%').and_then(|digits| digits.parse::<u64>().ok());
    if percent.is_some_and(|percent| percent > 100) {
        errors.push(field.invalid("must not be greater than 100%"));
    }
}

/// Whether the value is 0 or `0%`.
pub(super) fn is_zero(field: &FieldRef<'_>) -> bool {
    field.int() == Some(0) || field.text().trim_start_matches('0') == "%"
}

/// The cells for `-o wide`: container names, images and the selector.
pub(super) fn wide_cells(object: &Object) -> [String; 3] {
    let containers = object.get(&["spec", "template", "spec", "containers"]).and_then(Value::as_array);
    let field = |name: &str| {
        let values = containers.into_iter().flatten().filter_map(|c| c.get(name)?.as_str());
        values.collect::<Vec<_>>().join(",")
    };
    let selector = object.get(&["spec", "selector"]).map(LabelSelector::from_object).unwrap_or_default();
    let selector = if selector.is_empty() { "<none>".to_owned() } else { selector.to_string() };
    [field("name"), field("image"), selector]
}

/// The number at a path, 0 if it is missing.
pub(super) fn number(object: &Object, path: &[&str]) -> i64 {
    object.get(path).and_then(Value::as_i64).unwrap_or_default()
}

/// Sets the default type and parameters of the update strategy.
pub(super) fn default_update(spec: &mut Map<String, Value>, field: &str, parameters: &[(&str, Value)]) {
    let Some(strategy) = ensure_map(spec, field) else { return };
    set_default(strategy, "type", "RollingUpdate");
    if strategy.get("type") != Some(&Value::from("RollingUpdate")) {
        return;
    }
    let Some(rolling) = ensure_map(strategy, "rollingUpdate") else { return };
    for (name, value) in parameters {
        set_default(rolling, name, value.clone());
    }
}
