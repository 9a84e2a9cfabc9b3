//! The validation of an autoscaler's metrics and behavior.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_model::field::{Field, Integer, Json};
use xebec_model::{
    ContainerResourceMetricSource, HorizontalPodAutoscalerSpec, HpaScalingRules, MetricSpec, MetricTarget,
    ObjectMetricSource, container_resource_metric_source as resource_source,
    horizontal_pod_autoscaler_spec as spec, hpa_scaling_policy, hpa_scaling_rules as rules, metric_spec,
    metric_target, object_metric_source as object_source,
};

use crate::field_ref::FieldRef;

type TargetField = Field<MetricTarget, Json>;

const VALUE: TargetField = metric_target::VALUE.untyped();
const AVERAGE_VALUE: TargetField = metric_target::AVERAGE_VALUE.untyped();
const AVERAGE_UTILIZATION: TargetField = metric_target::AVERAGE_UTILIZATION.untyped();
/// Each type of metric, with its field and the targets that it may have.
const SOURCES: [(&str, Field<MetricSpec, Json>, &[TargetField]); 5] = [
    ("ContainerResource", metric_spec::CONTAINER_RESOURCE.untyped(), &[AVERAGE_UTILIZATION, AVERAGE_VALUE]),
    ("External", metric_spec::EXTERNAL.untyped(), &[VALUE, AVERAGE_VALUE]),
    ("Object", metric_spec::OBJECT.untyped(), &[VALUE, AVERAGE_VALUE]),
    ("Pods", metric_spec::PODS.untyped(), &[AVERAGE_VALUE]),
    ("Resource", metric_spec::RESOURCE.untyped(), &[AVERAGE_UTILIZATION, AVERAGE_VALUE]),
];
const MAX_WINDOW_SECONDS: i64 = 3600;
const MAX_PERIOD_SECONDS: i64 = 1800;

pub(super) fn validate(spec: &FieldRef<'_, HorizontalPodAutoscalerSpec>, errors: &mut Vec<FieldError>) {
    let metrics = spec.items(spec::METRICS);
    metrics.iter().for_each(|metric| validate_metric(metric, errors));
    let min = spec.at(spec::MIN_REPLICAS);
    min.validate_not_negative(errors);
    let works_without_pods =
        metrics.iter().any(|it| matches!(it.get(metric_spec::TYPE), "Object" | "External"));
    if min.int() == Some(0) && !works_without_pods {
        let detail =
            "must specify at least one Object or External metric to support scaling to zero replicas";
        errors.push(spec.at(spec::METRICS).forbidden(detail));
    }
    for direction in [spec::behavior::SCALE_UP, spec::behavior::SCALE_DOWN] {
        validate_rules(&spec.at(direction), errors);
    }
}

fn validate_metric(metric: &FieldRef<'_, MetricSpec>, errors: &mut Vec<FieldError>) {
    metric.at(metric_spec::TYPE).require_one_of(&SOURCES.map(|(kind, ..)| kind), errors);
    for (kind, field, targets) in SOURCES {
        // The types of sources differ only in which fields they have, so one type can read those of another.
        let source = metric.at(field).cast::<ObjectMetricSource>();
        match (metric.get(metric_spec::TYPE) == kind, source.is_set()) {
            (true, true) => {
                validate_names(kind, &source, errors);
                validate_target(kind, &source.at(object_source::TARGET), targets, errors);
            }
            (true, false) => {
                errors.push(source.required("must populate information for the given metric source"))
            }
            (false, true) => errors.push(source.forbidden("must populate the given metric source only")),
            (false, false) => {}
        }
    }
}

fn validate_names(kind: &str, source: &FieldRef<'_, ObjectMetricSource>, errors: &mut Vec<FieldError>) {
    let resource = source.cast::<ContainerResourceMetricSource>();
    if !kind.ends_with("Resource") {
        source.at(object_source::metric::NAME).require(name::path_segment, errors);
    } else {
        resource.at(resource_source::NAME).require_value_with("must specify a resource name", errors);
    }
    if kind == "ContainerResource" {
        resource.at(resource_source::CONTAINER).require(name::dns_label, errors);
    }
    if kind == "Object" {
        for field in [object_source::described_object::KIND, object_source::described_object::NAME] {
            source.at(field).require(name::path_segment, errors);
        }
    }
}

fn validate_target(
    kind: &str,
    target: &FieldRef<'_, MetricTarget>,
    allowed: &[TargetField],
    errors: &mut Vec<FieldError>,
) {
    target.at(metric_target::TYPE).require_one_of(&["AverageValue", "Utilization", "Value"], errors);
    let given: Vec<_> = allowed.iter().map(|field| target.at(*field)).filter(FieldRef::is_set).collect();
    let choice = allowed.iter().map(|field| field.name()).collect::<Vec<_>>().join(" or ");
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

fn validate_rules(rules: &FieldRef<'_, HpaScalingRules>, errors: &mut Vec<FieldError>) {
    if !rules.is_set() {
        return;
    }
    validate_seconds(&rules.at(rules::STABILIZATION_WINDOW_SECONDS), 0, MAX_WINDOW_SECONDS, errors);
    rules.at(rules::SELECT_POLICY).validate_one_of(&["Disabled", "Max", "Min"], errors);
    if rules.at(rules::TOLERANCE).quantity().is_some_and(|tolerance| tolerance.is_negative()) {
        errors.push(rules.at(rules::TOLERANCE).invalid("must be greater than or equal to 0"));
    }
    rules.at(rules::POLICIES).require_value_with("must specify at least one Policy", errors);
    for policy in rules.items(rules::POLICIES) {
        policy.at(hpa_scaling_policy::TYPE).require_one_of(&["Percent", "Pods"], errors);
        policy.at(hpa_scaling_policy::VALUE).validate_at_least(1, errors);
        validate_seconds(&policy.at(hpa_scaling_policy::PERIOD_SECONDS), 1, MAX_PERIOD_SECONDS, errors);
    }
}

fn validate_seconds(field: &FieldRef<'_, Integer>, min: i64, max: i64, errors: &mut Vec<FieldError>) {
    field.validate_at_least(min, errors);
    if field.int().is_some_and(|seconds| seconds > max) {
        errors.push(field.invalid(&format!("must be less than or equal to {max}")));
    }
}
