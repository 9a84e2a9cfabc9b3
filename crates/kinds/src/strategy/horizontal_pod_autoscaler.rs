//! HorizontalPodAutoscalers.

mod scaling_rules;

use serde_json::{Map, Value, json};
use xebec_api::error::FieldError;
use xebec_api::object::{Object, list};

use super::defaults::{ensure_map, map_mut, set_default, set_default_if_empty, spec};
use super::pod_template::number;
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// The maximum number of metrics in a cell. The rest is shown as a count.
const MAX_PRINTED_METRICS: usize = 2;

/// The strategy of HorizontalPodAutoscalers.
pub(crate) struct HorizontalPodAutoscaler;

impl Strategy for HorizontalPodAutoscaler {
    fn default_fields(&self, object: &mut Object) {
        let Some(spec) = spec(object) else { return };
        set_default(spec, "minReplicas", 1);
        let cpu_metric = json!([{"type": "Resource",
            "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 80}}}]);
        set_default_if_empty(spec, "metrics", cpu_metric);
        if let Some(behavior) = map_mut(spec, "behavior") {
            default_behavior(behavior);
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::field(object, "spec");
        let mut errors = Vec::new();
        let target = spec.key("scaleTargetRef");
        for field in ["kind", "name"] {
            if target.key(field).is_empty() {
                errors.push(target.key(field).required(""));
            }
        }
        scaling_rules::validate(&spec, &mut errors);
        let max = spec.key("maxReplicas");
        if max.int().unwrap_or_default() < 1 {
            errors.push(max.invalid("must be greater than 0"));
        } else if max.int() < spec.key("minReplicas").int() {
            errors.push(max.invalid("must be greater than or equal to `minReplicas`"));
        }
        errors
    }

    fn columns(&self) -> &'static [Column] {
        const {
            &[
                Column::new("REFERENCE"),
                Column::new("TARGETS"),
                Column::new("MINPODS"),
                Column::new("MAXPODS"),
                Column::new("REPLICAS"),
            ]
        }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        let target = |field| object.text(&["spec", "scaleTargetRef", field]);
        vec![
            format!("{}/{}", target("kind"), target("name")),
            targets(object),
            number(object, &["spec", "minReplicas"]).to_string(),
            number(object, &["spec", "maxReplicas"]).to_string(),
            number(object, &["status", "currentReplicas"]).to_string(),
        ]
    }
}

/// If any scaling behavior is set, the missing rules for both directions get defaults.
fn default_behavior(behavior: &mut Map<String, Value>) {
    let percent = json!({"type": "Percent", "value": 100, "periodSeconds": 15});
    let pods = json!({"type": "Pods", "value": 4, "periodSeconds": 15});
    for (direction, policies) in [("scaleUp", json!([pods, percent])), ("scaleDown", json!([percent]))] {
        let Some(rules) = ensure_map(behavior, direction) else { continue };
        set_default(rules, "selectPolicy", "Max");
        set_default(rules, "policies", policies);
        if direction == "scaleUp" {
            set_default(rules, "stabilizationWindowSeconds", 0);
        }
    }
}

/// Prints the first two metrics, such as `cpu: <unknown>/80%`.
fn targets(autoscaler: &Object) -> String {
    let current: Vec<&Value> = list(autoscaler, &["status", "currentMetrics"]).collect();
    let metrics = list(autoscaler, &["spec", "metrics"]).enumerate();
    let all: Vec<String> =
        metrics.map(|(index, metric)| format_metric(metric, current.get(index).copied())).collect();
    match all.len() {
        0 => "<none>".to_owned(),
        count if count > MAX_PRINTED_METRICS => {
            format!("{} + {} more...", all[..MAX_PRINTED_METRICS].join(", "), count - MAX_PRINTED_METRICS)
        }
        _ => all.join(", "),
    }
}

/// The current and the target value of a metric.
fn format_metric(metric: &Value, status: Option<&Value>) -> String {
    let source = match metric["type"].as_str() {
        Some("Resource") => "resource",
        Some("ContainerResource") => "containerResource",
        Some("Pods") => "pods",
        Some("Object") => "object",
        Some("External") => "external",
        _ => return "<unknown type>".to_owned(),
    };
    let metric = &metric[source];
    let is_resource = source.to_lowercase().ends_with("resource");
    let (field, unit) = match metric["target"].get("averageValue") {
        Some(_) => ("averageValue", ""),
        None if is_resource => ("averageUtilization", "%"),
        None => ("value", ""),
    };
    let format_value = |values: &Value| match &values[field] {
        Value::Null => None,
        Value::String(quantity) => Some(quantity.clone()),
        number => Some(format!("{number}{unit}")),
    };
    let current = status.and_then(|status| format_value(&status[source]["current"]));
    let current = current.as_deref().unwrap_or("<unknown>");
    let desired = format_value(&metric["target"]);
    let desired = desired.as_deref().unwrap_or("<auto>");
    match source {
        "object" | "external" if field == "averageValue" => format!("{current}/{desired} (avg)"),
        _ if is_resource => format!("{}: {current}/{desired}", metric["name"].as_str().unwrap_or_default()),
        _ => format!("{current}/{desired}"),
    }
}
