//! Converts metrics between `autoscaling/v1` and `autoscaling/v2`, which have the same values under
//! different names.

use xebec_json::{Value, json};
use xebec_model::field::{Field, Integer, Json};
use xebec_model::{MetricSpec, metric_spec as spec, metric_status as status, metric_target};

/// Which value of a metric to convert.
#[derive(Clone, Copy)]
pub(super) enum MetricValue {
    /// The target value, in the spec.
    Target,
    /// The current value, in the status.
    Current,
}

/// A field of a metric source: its name in `autoscaling/v1`, and where `autoscaling/v2` has it.
type RenamedField = (&'static str, Field<Value, Json>);

const fn renamed<P, T>(v1_name: &'static str, v2: Field<P, T>) -> RenamedField {
    (v1_name, v2.untyped().in_json())
}

const TARGETS: [RenamedField; 19] = [
    renamed("name", spec::resource::NAME),
    renamed("targetAverageUtilization", spec::resource::target::AVERAGE_UTILIZATION),
    renamed("targetAverageValue", spec::resource::target::AVERAGE_VALUE),
    renamed("name", spec::container_resource::NAME),
    renamed("container", spec::container_resource::CONTAINER),
    renamed("targetAverageUtilization", spec::container_resource::target::AVERAGE_UTILIZATION),
    renamed("targetAverageValue", spec::container_resource::target::AVERAGE_VALUE),
    renamed("metricName", spec::pods::metric::NAME),
    renamed("selector", spec::pods::metric::SELECTOR),
    renamed("targetAverageValue", spec::pods::target::AVERAGE_VALUE),
    renamed("target", spec::object::DESCRIBED_OBJECT),
    renamed("metricName", spec::object::metric::NAME),
    renamed("selector", spec::object::metric::SELECTOR),
    renamed("targetValue", spec::object::target::VALUE),
    renamed("averageValue", spec::object::target::AVERAGE_VALUE),
    renamed("metricName", spec::external::metric::NAME),
    renamed("metricSelector", spec::external::metric::SELECTOR),
    renamed("targetValue", spec::external::target::VALUE),
    renamed("targetAverageValue", spec::external::target::AVERAGE_VALUE),
];

const CURRENT: [RenamedField; 19] = [
    renamed("name", status::resource::NAME),
    renamed("currentAverageUtilization", status::resource::current::AVERAGE_UTILIZATION),
    renamed("currentAverageValue", status::resource::current::AVERAGE_VALUE),
    renamed("name", status::container_resource::NAME),
    renamed("container", status::container_resource::CONTAINER),
    renamed("currentAverageUtilization", status::container_resource::current::AVERAGE_UTILIZATION),
    renamed("currentAverageValue", status::container_resource::current::AVERAGE_VALUE),
    renamed("metricName", status::pods::metric::NAME),
    renamed("selector", status::pods::metric::SELECTOR),
    renamed("currentAverageValue", status::pods::current::AVERAGE_VALUE),
    renamed("target", status::object::DESCRIBED_OBJECT),
    renamed("metricName", status::object::metric::NAME),
    renamed("selector", status::object::metric::SELECTOR),
    renamed("currentValue", status::object::current::VALUE),
    renamed("averageValue", status::object::current::AVERAGE_VALUE),
    renamed("metricName", status::external::metric::NAME),
    renamed("metricSelector", status::external::metric::SELECTOR),
    renamed("currentValue", status::external::current::VALUE),
    renamed("currentAverageValue", status::external::current::AVERAGE_VALUE),
];

/// The sources of a metric. They have the same names in both versions, in the spec and in the status.
const SOURCES: [Field<MetricSpec, Json>; 5] = [
    spec::RESOURCE.untyped(),
    spec::CONTAINER_RESOURCE.untyped(),
    spec::PODS.untyped(),
    spec::OBJECT.untyped(),
    spec::EXTERNAL.untyped(),
];

impl MetricValue {
    fn fields(self) -> &'static [RenamedField] {
        match self {
            Self::Target => &TARGETS,
            Self::Current => &CURRENT,
        }
    }
}

/// The part of a metric that both versions share: its type, and an empty map for each of its sources.
fn outline(metric: &Value) -> Value {
    let mut outline = json!({"type": spec::TYPE.in_json().json(metric)});
    let keys = metric.as_object().into_iter().flat_map(xebec_json::Map::keys);
    for source in keys.filter_map(|key| SOURCES.into_iter().find(|source| source.name() == key)) {
        source.in_json().set(&mut outline, json!({}));
    }
    outline
}

/// Converts a list from `autoscaling/v2` to `autoscaling/v1`.
pub(super) fn to_v1(list: &[Value], part: MetricValue) -> Value {
    let converted = list.iter().map(|metric| {
        let mut v1 = outline(metric);
        for (name, field) in part.fields() {
            if let Some(value) = field.json(metric) {
                v1[field.path()[0]][name] = value.clone();
            }
        }
        v1
    });
    converted.collect()
}

/// Converts a list from `autoscaling/v1` to `autoscaling/v2`.
pub(super) fn from_v1(list: &Value, part: MetricValue) -> Vec<Value> {
    // The older version has a value of zero next to a target average.
    let is_filler = |value: &Value| matches!(part, MetricValue::Target) && value == "0";
    let converted = list.as_array().into_iter().flatten().map(|metric| {
        let mut v2 = outline(metric);
        for (name, field) in part.fields() {
            let value = &metric[field.path()[0]][name];
            if !value.is_null() && !is_filler(value) {
                field.set(&mut v2, value.clone());
            }
        }
        set_target_types(MetricSpec::from_json_mut(&mut v2));
        v2
    });
    converted.collect()
}

fn set_target_types(metric: &mut MetricSpec) {
    for field in [
        spec::resource::TARGET,
        spec::container_resource::TARGET,
        spec::pods::TARGET,
        spec::object::TARGET,
        spec::external::TARGET,
    ] {
        let Some(target) = field.find_mut(metric) else { continue };
        let kind = if metric_target::AVERAGE_UTILIZATION.is_set(target) {
            "Utilization"
        } else if metric_target::AVERAGE_VALUE.is_set(target) {
            "AverageValue"
        } else {
            "Value"
        };
        metric_target::TYPE.set(target, kind);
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
    let utilization = |metric: &Value| cpu_utilization(metric, spec::resource::target::AVERAGE_UTILIZATION);
    let all = metrics.as_array().into_iter().flatten();
    (all.clone().find_map(utilization), all.filter(|metric| utilization(metric).is_none()).cloned().collect())
}

/// The current CPU utilization.
pub(super) fn current_cpu_utilization(metrics: &[Value]) -> Option<Value> {
    metrics
        .iter()
        .rev()
        .find_map(|metric| cpu_utilization(metric, status::resource::current::AVERAGE_UTILIZATION))
}

fn cpu_utilization<P>(metric: &Value, field: Field<P, Integer>) -> Option<Value> {
    let is_cpu =
        spec::TYPE.in_json().get(metric) == "Resource" && spec::resource::NAME.in_json().get(metric) == "cpu";
    if is_cpu { field.in_json().json(metric).cloned() } else { None }
}
