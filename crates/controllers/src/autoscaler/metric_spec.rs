//! One entry of `spec.metrics`: its query, its target, and its entry in the status.

use serde_json::{Value, json};
use xebec_api::object::Object;
use xebec_api::quantity::Quantity;
use xebec_api::selector::LabelSelector;
use xebec_kinds::metric_query::{MetricQuery, MetricSubject};

use super::scale_target::{ScaleTarget, versions_of_kind};
use crate::fields::{Field, Struct, autoscaler};
use crate::view::ClusterView;

/// The value that the autoscaler steers a metric to. It is positive.
#[derive(Clone, Copy)]
pub(super) enum MetricTarget {
    /// The percentage of the pods' requests.
    Utilization(i128),
    /// Thousandths for each pod.
    Average(i128),
    /// Thousandths in all.
    Total(i128),
}

/// A metric's current value, in the units of [`MetricTarget`].
#[derive(Default)]
pub(super) struct MetricValue {
    pub(super) utilization: Option<i128>,
    pub(super) average: Option<i128>,
    pub(super) total: Option<i128>,
}

pub(super) struct MetricSpec<'a> {
    /// Such as `Resource`.
    pub(super) kind: &'a str,
    source: &'a Value,
    pub(super) query: Result<MetricQuery, String>,
}

impl<'a> MetricSpec<'a> {
    pub(super) fn list(view: &dyn ClusterView, owner: &'a Object, target: &ScaleTarget) -> Vec<Self> {
        let pods = target.selector().unwrap_or_default().to_string();
        let parse = |entry: &'a Value| {
            let kind = autoscaler::METRIC_TYPE.get(entry);
            let source = source_field(kind).and_then(|field| field.get(entry)).unwrap_or(&Value::Null);
            let query = subject(view, kind, source, pods.clone()).map(|subject| MetricQuery {
                namespace: owner.namespace().to_owned(),
                metric: metric_name(source).to_owned(),
                series: autoscaler::METRIC_SELECTOR
                    .get(source)
                    .map(LabelSelector::from_object)
                    .unwrap_or_default()
                    .to_string(),
                subject,
            });
            Self { kind, source, query }
        };
        autoscaler::METRICS.get(owner).iter().map(parse).collect()
    }

    /// Whether the metric has one value for all pods, and so also has one without pods.
    pub(super) fn is_shared(&self) -> bool {
        matches!(self.kind, "Object" | "External")
    }

    pub(super) fn target(&self) -> Result<MetricTarget, String> {
        let positive = |amount: Option<i128>| amount.filter(|amount| *amount > 0);
        let average = positive(autoscaler::TARGET_AVERAGE.get(self.source).map(|it| it.millis()))
            .map(MetricTarget::Average);
        let total = positive(autoscaler::TARGET_VALUE.get(self.source).map(|it| it.millis()))
            .map(MetricTarget::Total);
        let utilization = positive(autoscaler::TARGET_UTILIZATION.find(self.source).map(i128::from));
        let target = match self.kind {
            "Pods" => average,
            "Object" if autoscaler::TARGET_TYPE.get(self.source) == "Value" => total,
            "Object" | "External" => average.or(total),
            _ => average.or(utilization.map(MetricTarget::Utilization)),
        };
        target
            .ok_or_else(|| format!("the target of metric {} has no positive value", metric_name(self.source)))
    }

    /// The metric in Kubernetes' words, for events and conditions.
    pub(super) fn describe(&self) -> String {
        let name = metric_name(self.source);
        match (self.kind, self.target()) {
            ("Pods", _) => format!("pods metric {name}"),
            ("External", _) => format!("external metric {name}"),
            ("Object", _) => {
                format!("{} metric {name}", autoscaler::REFERENCE_KIND.get(described_object(self.source)))
            }
            ("Resource", Ok(MetricTarget::Utilization(_))) => {
                format!("{name} resource utilization (percentage of request)")
            }
            (_, Ok(MetricTarget::Utilization(_))) => {
                format!("{name} container resource utilization (percentage of request)")
            }
            _ => format!("{name} resource"),
        }
    }

    /// The entry in `status.currentMetrics`.
    pub(super) fn status(&self, value: &MetricValue) -> Value {
        let mut source = self.source.clone();
        autoscaler::METRIC_TARGET.remove(&mut source);
        if let Some(percent) = value.utilization {
            autoscaler::CURRENT_UTILIZATION
                .set(&mut source, i32::try_from(percent).unwrap_or(i32::MAX).into());
        }
        for (field, millis) in
            [(autoscaler::CURRENT_AVERAGE, value.average), (autoscaler::CURRENT_VALUE, value.total)]
        {
            if let Some(millis) = millis {
                field.set(&mut source, self.quantity(i64::try_from(millis).unwrap_or(i64::MAX)));
            }
        }
        let mut entry = json!({"type": self.kind});
        if let Some(field) = source_field(self.kind) {
            field.set(&mut entry, source);
        }
        entry
    }

    fn quantity(&self, millis: i64) -> Quantity {
        let is_memory = autoscaler::RESOURCE_NAME.get(self.source) == "memory";
        if is_memory { Quantity::from_bytes(millis / 1000) } else { Quantity::from_millis(millis) }
    }
}

fn source_field(kind: &str) -> Option<Field<Value, Struct>> {
    match kind {
        "Resource" => Some(autoscaler::RESOURCE),
        "ContainerResource" => Some(autoscaler::CONTAINER_RESOURCE),
        "Pods" => Some(autoscaler::PODS),
        "Object" => Some(autoscaler::OBJECT),
        "External" => Some(autoscaler::EXTERNAL),
        _ => None,
    }
}

fn metric_name(source: &Value) -> &str {
    autoscaler::RESOURCE_NAME.find(source).unwrap_or_else(|| autoscaler::METRIC_NAME.get(source))
}

fn described_object(source: &Value) -> &Value {
    autoscaler::DESCRIBED_OBJECT.get(source).unwrap_or(&Value::Null)
}

fn subject(
    view: &dyn ClusterView,
    kind: &str,
    source: &Value,
    pods: String,
) -> Result<MetricSubject, String> {
    if metric_name(source).is_empty() {
        return Err(format!("the metric of type {kind:?} has no source with a name"));
    }
    Ok(match kind {
        "Pods" => MetricSubject::Pods(pods),
        "External" => MetricSubject::External,
        "Object" => {
            let reference = described_object(source);
            match versions_of_kind(&view.kinds(), reference)?[0].qualified_name() {
                // An autoscaler sees no other namespace than its own, whatever the name.
                resource if resource == "namespaces" => MetricSubject::Namespace,
                resource => MetricSubject::Object {
                    resource,
                    name: autoscaler::REFERENCE_NAME.get(reference).to_owned(),
                },
            }
        }
        _ => {
            MetricSubject::PodUsage { pods, container: autoscaler::CONTAINER.find(source).map(str::to_owned) }
        }
    })
}
