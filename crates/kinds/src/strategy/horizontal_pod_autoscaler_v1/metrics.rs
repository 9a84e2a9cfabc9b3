//! Converts metrics between `autoscaling/v1` and `autoscaling/v2`, which have the same values under
//! different names.

use serde_json::{Value, json};

/// Which value of a metric to convert.
#[derive(Clone, Copy)]
pub(super) enum MetricValue {
    /// The target value, in the spec.
    Target,
    /// The current value, in the status.
    Current,
}

/// A metric source, and for each field its name in `autoscaling/v1` and its path in `autoscaling/v2`.
type MetricSourceFields = (&'static str, &'static [(&'static str, &'static str)]);

const TARGETS: [MetricSourceFields; 5] = [
    (
        "resource",
        &[
            ("name", "/name"),
            ("targetAverageUtilization", "/target/averageUtilization"),
            ("targetAverageValue", "/target/averageValue"),
        ],
    ),
    (
        "containerResource",
        &[
            ("name", "/name"),
            ("container", "/container"),
            ("targetAverageUtilization", "/target/averageUtilization"),
            ("targetAverageValue", "/target/averageValue"),
        ],
    ),
    (
        "pods",
        &[
            ("metricName", "/metric/name"),
            ("selector", "/metric/selector"),
            ("targetAverageValue", "/target/averageValue"),
        ],
    ),
    (
        "object",
        &[
            ("target", "/describedObject"),
            ("metricName", "/metric/name"),
            ("selector", "/metric/selector"),
            ("targetValue", "/target/value"),
            ("averageValue", "/target/averageValue"),
        ],
    ),
    (
        "external",
        &[
            ("metricName", "/metric/name"),
            ("metricSelector", "/metric/selector"),
            ("targetValue", "/target/value"),
            ("targetAverageValue", "/target/averageValue"),
        ],
    ),
];

const CURRENT: [MetricSourceFields; 5] = [
    (
        "resource",
        &[
            ("name", "/name"),
            ("currentAverageUtilization", "/current/averageUtilization"),
            ("currentAverageValue", "/current/averageValue"),
        ],
    ),
    (
        "containerResource",
        &[
            ("name", "/name"),
            ("container", "/container"),
            ("currentAverageUtilization", "/current/averageUtilization"),
            ("currentAverageValue", "/current/averageValue"),
        ],
    ),
    (
        "pods",
        &[
            ("metricName", "/metric/name"),
            ("selector", "/metric/selector"),
            ("currentAverageValue", "/current/averageValue"),
        ],
    ),
    (
        "object",
        &[
            ("target", "/describedObject"),
            ("metricName", "/metric/name"),
            ("selector", "/metric/selector"),
            ("currentValue", "/current/value"),
            ("averageValue", "/current/averageValue"),
        ],
    ),
    (
        "external",
        &[
            ("metricName", "/metric/name"),
            ("metricSelector", "/metric/selector"),
            ("currentValue", "/current/value"),
            ("currentAverageValue", "/current/averageValue"),
        ],
    ),
];

impl MetricValue {
    fn sources(self) -> &'static [MetricSourceFields] {
        match self {
            Self::Target => &TARGETS,
            Self::Current => &CURRENT,
        }
    }
}

/// Converts a list from `autoscaling/v2` to `autoscaling/v1`.
pub(super) fn to_v1(list: &[Value], part: MetricValue) -> Value {
    let converted = list.iter().map(|metric| {
        let mut v1 = json!({"type": metric["type"]});
        for (source, fields) in part.sources() {
            let Some(v2) = metric.get(source) else { continue };
            let found = fields
                .iter()
                .filter_map(|(name, path)| Some(((*name).to_owned(), v2.pointer(path)?.clone())));
            v1[source] = Value::Object(found.collect());
        }
        v1
    });
    converted.collect()
}

/// Converts a list from `autoscaling/v1` to `autoscaling/v2`.
pub(super) fn from_v1(list: &Value, part: MetricValue) -> Vec<Value> {
    let list = list.as_array().into_iter().flatten();
    list.map(|metric| {
        let mut v2 = json!({"type": metric.get("type")});
        for (source, fields) in part.sources() {
            let Some(v1) = metric.get(source) else { continue };
            let mut map = json!({});
            for (name, path) in *fields {
                // The older version has a value of zero next to a target average.
                let is_filler = |value: &Value| matches!(part, MetricValue::Target) && value == "0";
                let value = v1.get(name).filter(|value| !value.is_null() && !is_filler(value));
                if let Some(value) = value {
                    put(&mut map, path, value.clone());
                }
            }
            if let Some(target) = map.get_mut("target") {
                let kind = target_type(target);
                target["type"] = kind.into();
            }
            v2[source] = map;
        }
        v2
    })
    .collect()
}

fn target_type(target: &Value) -> &'static str {
    let types = [("averageUtilization", "Utilization"), ("averageValue", "AverageValue")];
    types.iter().find(|(field, _)| target.get(field).is_some()).map_or("Value", |(_, kind)| *kind)
}

/// Sets a value at a path of one or two names.
fn put(map: &mut Value, path: &str, value: Value) {
    match path.trim_start_matches('/').split_once('/') {
        Some((parent, name)) => map[parent][name] = value,
        None => map[path.trim_start_matches('/')] = value,
    }
}

/// The CPU utilization target, for which the older version has a field.
pub(super) fn cpu_target_metric(percent: Value) -> Value {
    json!({"type": "Resource", "resource": {"name": "cpu",
        "target": {"type": "Utilization", "averageUtilization": percent}}})
}

/// The current CPU utilization.
pub(super) fn cpu_current_metric(percent: Value) -> Value {
    json!({"type": "Resource", "resource": {"name": "cpu", "current": {"averageUtilization": percent}}})
}

/// The target CPU utilization, and all other metrics.
pub(super) fn split_cpu_target(metrics: &Value) -> (Option<Value>, Vec<Value>) {
    let all = metrics.as_array().cloned().unwrap_or_default();
    let (cpu, others): (Vec<Value>, Vec<Value>) = all
        .into_iter()
        .partition(|metric| cpu_utilization(metric, "/resource/target/averageUtilization").is_some());
    let first = cpu.first();
    (first.and_then(|metric| cpu_utilization(metric, "/resource/target/averageUtilization")), others)
}

/// The current CPU utilization.
pub(super) fn current_cpu_utilization(metrics: &Value) -> Option<Value> {
    let all = metrics.as_array()?;
    all.iter().rev().find_map(|metric| cpu_utilization(metric, "/resource/current/averageUtilization"))
}

fn cpu_utilization(metric: &Value, path: &str) -> Option<Value> {
    let is_cpu = metric["type"] == "Resource" && metric["resource"]["name"] == "cpu";
    metric.pointer(path).filter(|_| is_cpu).cloned()
}
