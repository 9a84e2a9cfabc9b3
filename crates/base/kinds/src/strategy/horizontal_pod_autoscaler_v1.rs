//! HorizontalPodAutoscalers in `autoscaling/v1`, which are stored as `autoscaling/v2`.
//!
//! The older version has one metric, CPU utilization. As in Kubernetes, annotations hold everything
//! else, so a client that reads and writes this version loses nothing.

mod metrics;

use std::collections::BTreeMap;

use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::{horizontal_pod_autoscaler as v2, horizontal_pod_autoscaler_v1 as v1, object};

use super::horizontal_pod_autoscaler::HorizontalPodAutoscaler;
use crate::resource::{Column, StoredForm, Strategy};

const METRICS: &str = "autoscaling.alpha.kubernetes.io/metrics";
const BEHAVIOR: &str = "autoscaling.alpha.kubernetes.io/behavior";
const CURRENT_METRICS: &str = "autoscaling.alpha.kubernetes.io/current-metrics";
const CONDITIONS: &str = "autoscaling.alpha.kubernetes.io/conditions";
/// All annotations that represent fields of the newer version, including deprecated ones.
const ANNOTATIONS: [&str; 6] = [
    METRICS,
    BEHAVIOR,
    CURRENT_METRICS,
    CONDITIONS,
    "autoscaling.alpha.kubernetes.io/scale-down-tolerance",
    "autoscaling.alpha.kubernetes.io/scale-up-tolerance",
];

/// How these objects are stored.
pub(crate) const STORED: StoredForm =
    StoredForm { group: "autoscaling", plural: "horizontalpodautoscalers", encode, decode };

/// The strategy of HorizontalPodAutoscalers in this version. The defaults are those of the stored form.
pub(crate) struct HorizontalPodAutoscalerV1;

impl Strategy for HorizontalPodAutoscalerV1 {
    fn columns(&self, object: &Object, now: i64) -> Vec<Column> {
        let mut stored = object.clone();
        encode(&mut stored);
        HorizontalPodAutoscaler.columns(&stored, now)
    }
}

/// Converts `autoscaling/v1` to `autoscaling/v2`.
fn encode(object: &mut Object) {
    object::API_VERSION.set(object, "autoscaling/v2");
    let annotated = take_annotations(object);
    let read =
        |name: &str| -> Option<Value> { xebec_json::parse(annotated.get(name)?.as_str()?.as_bytes()).ok() };
    v2::SPEC.ensure(object);
    let mut all =
        read(METRICS).map(|list| metrics::from_v1(&list, metrics::MetricValue::Target)).unwrap_or_default();
    all.extend(v1::spec::TARGET_CPU_UTILIZATION_PERCENTAGE.remove(object).map(metrics::cpu_target_metric));
    if !all.is_empty() {
        v2::spec::METRICS.set(object, all);
    }
    let behavior = read(BEHAVIOR).map(|value| rename_keys(value, uncapitalized));
    if let Some(behavior) = behavior.filter(|value| value.as_object().is_some_and(|map| !map.is_empty())) {
        v2::spec::BEHAVIOR.set(object, behavior);
    }
    let current = read(CURRENT_METRICS).map(|list| metrics::from_v1(&list, metrics::MetricValue::Current));
    let cpu = v1::status::CURRENT_CPU_UTILIZATION_PERCENTAGE.remove(object);
    if let Some(current) = current.or(cpu.map(|percent| vec![metrics::cpu_current_metric(percent)])) {
        v2::status::CURRENT_METRICS.set(object, current);
    }
    if let Some(conditions) = read(CONDITIONS) {
        v2::status::CONDITIONS.set(object, conditions);
    }
}

/// Converts `autoscaling/v2` to `autoscaling/v1`.
fn decode(object: &mut Object) {
    object::API_VERSION.set(object, "autoscaling/v1");
    take_annotations(object);
    let targets = v2::spec::METRICS.remove(object).unwrap_or_default();
    let (cpu, others) = metrics::split_cpu_target(&targets);
    if let Some(percent) = cpu {
        v1::spec::TARGET_CPU_UTILIZATION_PERCENTAGE.set(object, percent);
    }
    let current = v2::status::CURRENT_METRICS.remove(object).unwrap_or_default();
    let current = current.as_array().map_or(&[][..], Vec::as_slice);
    if let Some(percent) = metrics::current_cpu_utilization(current) {
        v1::status::CURRENT_CPU_UTILIZATION_PERCENTAGE.set(object, percent);
    }
    for (name, value) in [
        (METRICS, metrics::to_v1(&others, metrics::MetricValue::Target)),
        (BEHAVIOR, rename_keys(v2::spec::BEHAVIOR.remove(object).unwrap_or_default(), capitalized)),
        (CURRENT_METRICS, metrics::to_v1(current, metrics::MetricValue::Current)),
        (CONDITIONS, v2::status::CONDITIONS.remove(object).unwrap_or_default()),
    ] {
        let is_empty = value.is_null() || value.as_array().is_some_and(Vec::is_empty);
        if !is_empty {
            object::metadata::ANNOTATIONS.insert(object, name, value.to_string());
        }
    }
}

/// Removes the annotations that represent fields, and returns them.
fn take_annotations(object: &mut Object) -> BTreeMap<&'static str, Value> {
    let annotations = object::metadata::ANNOTATIONS;
    let taken: BTreeMap<_, _> = ANNOTATIONS
        .into_iter()
        .filter_map(|name| Some((name, annotations.remove_key(object, name)?)))
        .collect();
    if !taken.is_empty() && annotations.get(object).is_empty() {
        annotations.remove(object);
    }
    taken
}

/// Renames the keys of all maps in a value and removes nulls.
fn rename_keys(value: Value, rename: fn(&str) -> String) -> Value {
    match value {
        Value::Object(map) => {
            let entries = map.into_iter().filter(|(_, value)| !value.is_null());
            Value::Object(entries.map(|(key, value)| (rename(&key), rename_keys(value, rename))).collect())
        }
        Value::Array(items) => items.into_iter().map(|item| rename_keys(item, rename)).collect(),
        other => other,
    }
}

/// In the annotation, Kubernetes uses the names of Go fields for the behavior.
fn capitalized(key: &str) -> String {
    let (first, rest) = key.split_at(key.chars().next().map_or(0, char::len_utf8));
    format!("{}{rest}", first.to_ascii_uppercase())
}

fn uncapitalized(key: &str) -> String {
    let (first, rest) = key.split_at(key.chars().next().map_or(0, char::len_utf8));
    format!("{}{rest}", first.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;
    use crate::resource_table;

    fn object(value: &Value) -> Object {
        Object::from_json(value.to_string().as_bytes()).expect("an object")
    }

    fn v2() -> Value {
        let selector = json!({"matchLabels": {"a": "b"}});
        json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "web", "namespace": "default", "annotations": {"mine": "stays"}},
        "spec": {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}, "minReplicas": 2, "maxReplicas": 9,
            "metrics": [
                {"type": "Resource", "resource": {"name": "memory", "target": {"type": "AverageValue", "averageValue": "1Gi"}}},
                {"type": "ContainerResource", "containerResource":
                    {"name": "cpu", "container": "c", "target": {"type": "Utilization", "averageUtilization": 7}}},
                {"type": "Pods", "pods": {"metric": {"name": "queue", "selector": selector},
                    "target": {"type": "AverageValue", "averageValue": "5"}}},
                {"type": "Object", "object": {"describedObject": {"kind": "Service", "name": "s", "apiVersion": "v1"},
                    "metric": {"name": "hits"}, "target": {"type": "Value", "value": "100"}}},
                {"type": "External", "external": {"metric": {"name": "jobs", "selector": selector},
                    "target": {"type": "AverageValue", "averageValue": "30"}}},
                {"type": "Resource", "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 60}}}],
            "behavior": {"scaleUp": {"stabilizationWindowSeconds": 0, "selectPolicy": "Max",
                "policies": [{"type": "Pods", "value": 4, "periodSeconds": 15}]}}},
        "status": {"currentReplicas": 3, "desiredReplicas": 4, "observedGeneration": 1,
            "currentMetrics": [{"type": "Resource", "resource": {"name": "cpu",
                "current": {"averageUtilization": 55, "averageValue": "120m"}}}],
            "conditions": [{"type": "AbleToScale", "status": "True", "reason": "R", "message": "m",
                "lastTransitionTime": "2026-11-24T10:00:00Z"}]}})
    }

    #[test]
    fn v1_stores_unknown_fields_in_annotations() {
        let stored = object(&v2());
        let mut v1 = stored.clone();
        decode(&mut v1);
        let row = resource_table::by_kind("autoscaling/v1", "HorizontalPodAutoscaler").expect("a row");
        assert_eq!(row.unknown_fields(&v1), Ok(Vec::new()), "v1 has no unknown fields");
        let spec = json!({"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
            "minReplicas": 2, "maxReplicas": 9, "targetCPUUtilizationPercentage": 60});
        assert_eq!(v1.get(&["spec"]), Some(&spec));
        let status = json!({"currentReplicas": 3, "desiredReplicas": 4, "observedGeneration": 1,
            "currentCPUUtilizationPercentage": 55});
        assert_eq!(v1.get(&["status"]), Some(&status));
        let read = |name: &str| -> Value {
            serde_json::from_str(v1.annotation(name).unwrap_or_else(|| panic!("{name}"))).expect("JSON")
        };
        let metrics = read(METRICS);
        assert_eq!(
            metrics[0],
            json!({"type": "Resource", "resource": {"name": "memory", "targetAverageValue": "1Gi"}})
        );
        assert_eq!(
            metrics[3],
            json!({"type": "Object", "object": {"target": {"kind": "Service", "name": "s", "apiVersion": "v1"},
                "metricName": "hits", "targetValue": "100"}})
        );
        assert_eq!(metrics.as_array().map(Vec::len), Some(5), "all metrics except CPU utilization");
        let behavior = json!({"ScaleUp": {"StabilizationWindowSeconds": 0, "SelectPolicy": "Max",
            "Policies": [{"Type": "Pods", "Value": 4, "PeriodSeconds": 15}]}});
        assert_eq!(read(BEHAVIOR), behavior);
        assert_eq!(v1.annotation("mine"), Some("stays"));
        encode(&mut v1);
        assert_eq!(v1, stored, "the conversion round-trips");
    }

    #[test]
    fn v1_manifests_convert_to_v2() {
        let mut plain = object(&json!({"apiVersion": "autoscaling/v1", "kind": "HorizontalPodAutoscaler",
            "metadata": {"name": "web", "annotations": {METRICS: "not JSON"}},
            "spec": {"maxReplicas": 3, "scaleTargetRef": {"kind": "Deployment", "name": "web"},
                "targetCPUUtilizationPercentage": 50}}));
        encode(&mut plain);
        let metrics = json!([{"type": "Resource",
            "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 50}}}]);
        assert_eq!(plain.get(&["spec", "metrics"]), Some(&metrics));
        assert_eq!(
            plain.get(&["metadata"]),
            Some(&json!({"name": "web"})),
            "conversion annotations are removed"
        );
        assert_eq!(plain.get(&["status"]), None);
    }

    /// The annotations as Kubernetes writes them: with nulls, and zero next to an average.
    #[test]
    fn annotations_of_kubernetes_are_read() {
        let metrics = json!([{"type": "Object", "object": {"target": {"kind": "Service", "name": "s"}, "metricName": "hits",
            "targetValue": "0", "averageValue": "7"}}]);
        let behavior = json!({"ScaleUp": null, "ScaleDown": {"SelectPolicy": "Min", "Policies": null, "Tolerance": null}});
        let mut v1 = Object::default();
        v1.set(&["metadata", "annotations", METRICS], metrics.to_string());
        v1.set(&["metadata", "annotations", BEHAVIOR], behavior.to_string());
        encode(&mut v1);
        let expected = json!([{"type": "Object", "object": {"describedObject": {"kind": "Service", "name": "s"},
            "metric": {"name": "hits"}, "target": {"type": "AverageValue", "averageValue": "7"}}}]);
        assert_eq!(
            v1.get(&["spec"]),
            Some(&json!({"metrics": expected, "behavior": {"scaleDown": {"selectPolicy": "Min"}}}))
        );
    }
}
