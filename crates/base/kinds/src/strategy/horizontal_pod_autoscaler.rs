//! HorizontalPodAutoscalers.

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::{
    HorizontalPodAutoscalerBehavior, MetricSpec, MetricStatus, horizontal_pod_autoscaler as hpa,
    horizontal_pod_autoscaler_behavior as behavior, horizontal_pod_autoscaler_spec as spec,
    hpa_scaling_rules, metric_spec, metric_status, metric_target, metric_value_status,
};

use crate::resource::{Column, Strategy};

/// The maximum number of metrics in a cell. The rest is shown as a count.
const MAX_PRINTED_METRICS: usize = 2;

/// The strategy of HorizontalPodAutoscalers.
pub(crate) struct HorizontalPodAutoscaler;

impl Strategy for HorizontalPodAutoscaler {
    fn default_fields(&self, object: &mut Object) {
        let spec = hpa::SPEC.ensure(object);
        spec::MIN_REPLICAS.set_default(spec, 1);
        let cpu_metric = json!([{"type": "Resource",
            "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 80}}}]);
        if spec::METRICS.get(spec).is_empty() {
            spec::METRICS.set(spec, cpu_metric);
        }
        if let Some(behavior) = spec::BEHAVIOR.find_mut(spec) {
            default_behavior(behavior);
        }
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let kind = hpa::spec::scale_target_ref::KIND;
        let name = hpa::spec::scale_target_ref::NAME;
        vec![
            Column::new("REFERENCE", format!("{}/{}", kind.get(object), name.get(object))),
            Column::new("TARGETS", targets(object)),
            Column::new("MINPODS", hpa::spec::MIN_REPLICAS.get(object).to_string()),
            Column::new("MAXPODS", hpa::spec::MAX_REPLICAS.get(object).to_string()),
            Column::new("REPLICAS", hpa::status::CURRENT_REPLICAS.get(object).to_string()),
        ]
    }
}

/// If any scaling behavior is set, the missing rules for both directions get defaults.
fn default_behavior(behavior: &mut HorizontalPodAutoscalerBehavior) {
    let percent = json!({"type": "Percent", "value": 100, "periodSeconds": 15});
    let pods = json!({"type": "Pods", "value": 4, "periodSeconds": 15});
    for (direction, policies) in
        [(behavior::SCALE_UP, json!([pods, percent])), (behavior::SCALE_DOWN, json!([percent]))]
    {
        let rules = direction.ensure(behavior);
        hpa_scaling_rules::SELECT_POLICY.set_default(rules, "Max");
        hpa_scaling_rules::POLICIES.set_default(rules, policies);
    }
    behavior::scale_up::STABILIZATION_WINDOW_SECONDS.set_default(behavior, 0);
}

/// Prints the first two metrics, such as `cpu: <unknown>/80%`.
fn targets(autoscaler: &Object) -> String {
    let mut current = hpa::status::CURRENT_METRICS.get(autoscaler);
    let metrics = hpa::spec::METRICS.get(autoscaler);
    let all: Vec<String> = metrics
        .map(|metric| format_metric(metric, current.next().unwrap_or(MetricStatus::unset())))
        .collect();
    match all.len() {
        0 => "<none>".to_owned(),
        count if count > MAX_PRINTED_METRICS => {
            format!("{} + {} more...", all[..MAX_PRINTED_METRICS].join(", "), count - MAX_PRINTED_METRICS)
        }
        _ => all.join(", "),
    }
}

/// The current and the target value of a metric.
fn format_metric(metric: &MetricSpec, status: &MetricStatus) -> String {
    let kind = metric_spec::TYPE.get(metric);
    let (resource, target, current) = match kind {
        "Resource" => (
            Some(metric_spec::resource::NAME),
            metric_spec::resource::TARGET,
            metric_status::resource::CURRENT,
        ),
        "ContainerResource" => (
            Some(metric_spec::container_resource::NAME),
            metric_spec::container_resource::TARGET,
            metric_status::container_resource::CURRENT,
        ),
        "Pods" => (None, metric_spec::pods::TARGET, metric_status::pods::CURRENT),
        "Object" => (None, metric_spec::object::TARGET, metric_status::object::CURRENT),
        "External" => (None, metric_spec::external::TARGET, metric_status::external::CURRENT),
        _ => return "<unknown type>".to_owned(),
    };
    let target = target.get(metric);
    let current = current.get(status);
    let is_average = metric_target::AVERAGE_VALUE.is_set(target);
    let (desired, current, unit) = if is_average {
        (metric_target::AVERAGE_VALUE.json(target), metric_value_status::AVERAGE_VALUE.json(current), "")
    } else if resource.is_some() {
        let desired = metric_target::AVERAGE_UTILIZATION.json(target);
        (desired, metric_value_status::AVERAGE_UTILIZATION.json(current), "%")
    } else {
        (metric_target::VALUE.json(target), metric_value_status::VALUE.json(current), "")
    };
    let format_value = |value: Option<&Value>, placeholder: &str| match value {
        None => placeholder.to_owned(),
        Some(Value::String(quantity)) => quantity.to_string(),
        Some(number) => format!("{number}{unit}"),
    };
    let current = format_value(current, "<unknown>");
    let desired = format_value(desired, "<auto>");
    match resource {
        Some(name) => format!("{}: {current}/{desired}", name.get(metric)),
        None if is_average && kind != "Pods" => format!("{current}/{desired} (avg)"),
        None => format!("{current}/{desired}"),
    }
}
