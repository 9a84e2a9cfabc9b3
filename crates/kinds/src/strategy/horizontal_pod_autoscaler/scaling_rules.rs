//! The validation of an autoscaler's metrics and behavior.

use xebec_api::error::FieldError;
use xebec_api::name;

use crate::field_ref::FieldRef;

/// Each type of metric, with its field and the targets that it may have.
const SOURCES: [(&str, &str, &[&str]); 5] = [
    ("ContainerResource", "containerResource", &["averageUtilization", "averageValue"]),
    ("External", "external", &["value", "averageValue"]),
    ("Object", "object", &["value", "averageValue"]),
    ("Pods", "pods", &["averageValue"]),
    ("Resource", "resource", &["averageUtilization", "averageValue"]),
];
const MAX_WINDOW_SECONDS: i64 = 3600;
const MAX_PERIOD_SECONDS: i64 = 1800;

pub(super) fn validate(spec: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let metrics = spec.items("metrics");
    metrics.iter().for_each(|metric| validate_metric(metric, errors));
    let min = spec.key("minReplicas");
    min.validate_not_negative(errors);
    let works_without_pods = metrics.iter().any(|it| matches!(it.text_of("type"), "Object" | "External"));
    if min.int() == Some(0) && !works_without_pods {
        let detail =
            "must specify at least one Object or External metric to support scaling to zero replicas";
        errors.push(spec.key("metrics").forbidden(detail));
    }
    for direction in ["scaleUp", "scaleDown"] {
        validate_rules(&spec.key("behavior").key(direction), errors);
    }
}

fn validate_metric(metric: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    metric.key("type").require_one_of(&SOURCES.map(|(kind, ..)| kind), errors);
    for (kind, field, targets) in SOURCES {
        let source = metric.key(field);
        match (metric.text_of("type") == kind, source.is_set()) {
            (true, true) => {
                validate_names(kind, &source, errors);
                validate_target(kind, &source.key("target"), targets, errors);
            }
            (true, false) => {
                errors.push(source.required("must populate information for the given metric source"))
            }
            (false, true) => errors.push(source.forbidden("must populate the given metric source only")),
            (false, false) => {}
        }
    }
}

fn validate_names(kind: &str, source: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    if !kind.ends_with("Resource") {
        source.key("metric").key("name").require(name::path_segment, errors);
    } else if source.key("name").is_empty() {
        errors.push(source.key("name").required("must specify a resource name"));
    }
    if kind == "ContainerResource" {
        source.key("container").require(name::dns_label, errors);
    }
    if kind == "Object" {
        for field in ["kind", "name"] {
            source.key("describedObject").key(field).require(name::path_segment, errors);
        }
    }
}

fn validate_target(kind: &str, target: &FieldRef<'_>, allowed: &[&str], errors: &mut Vec<FieldError>) {
    target.key("type").require_one_of(&["AverageValue", "Utilization", "Value"], errors);
    let given: Vec<_> = allowed.iter().map(|field| target.key(field)).filter(FieldRef::is_set).collect();
    let choice = allowed.join(" or ");
    match given.as_slice() {
        [] => errors.push(target.required(&format!("must set {choice}"))),
        // Conversions from autoscaling/v1 give an Object metric both.
        [_, second] if kind != "Object" => {
            errors.push(second.forbidden(&format!("must set either {choice}")))
        }
        _ => {}
    }
    let amount =
        |value: &FieldRef<'_>| value.int().map(i128::from).or(value.quantity().map(|it| it.millis()));
    for value in given.iter().filter(|value| amount(value).is_some_and(|amount| amount <= 0)) {
        errors.push(value.invalid("must be positive"));
    }
}

fn validate_rules(rules: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    if !rules.is_set() {
        return;
    }
    validate_seconds(&rules.key("stabilizationWindowSeconds"), 0, MAX_WINDOW_SECONDS, errors);
    rules.key("selectPolicy").validate_one_of(&["Disabled", "Max", "Min"], errors);
    if rules.key("tolerance").quantity().is_some_and(|tolerance| tolerance.is_negative()) {
        errors.push(rules.key("tolerance").invalid("must be greater than or equal to 0"));
    }
    let policies = rules.items("policies");
    if policies.is_empty() {
        errors.push(rules.key("policies").required("must specify at least one Policy"));
    }
    for policy in policies {
        policy.key("type").require_one_of(&["Percent", "Pods"], errors);
        policy.key("value").validate_at_least(1, errors);
        validate_seconds(&policy.key("periodSeconds"), 1, MAX_PERIOD_SECONDS, errors);
    }
}

fn validate_seconds(field: &FieldRef<'_>, min: i64, max: i64, errors: &mut Vec<FieldError>) {
    field.validate_at_least(min, errors);
    if field.int().is_some_and(|seconds| seconds > max) {
        errors.push(field.invalid(&format!("must be less than or equal to {max}")));
    }
}
