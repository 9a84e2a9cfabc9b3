//! One entry of `spec.metrics`: its query, its target, and its entry in the status.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_json::{Value, json};
use xebec_kinds::metric_query::{MetricQuery, MetricSubject};
use xebec_model::field::{Field, Json};
use xebec_model::object_metric_status::current;
use xebec_model::{
    CrossVersionObjectReference, MetricStatus, container_resource_metric_source as resource_source,
    cross_version_object_reference as reference, horizontal_pod_autoscaler as hpa, metric_spec,
    metric_target, object_metric_source as object_source,
};

use super::scale_target::{ScaleTarget, versions_of_kind};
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
    /// Plain JSON, because one code path reads all five types of sources, which share their field names.
    source: &'a Value,
    pub(super) query: Result<MetricQuery, String>,
}

impl<'a> MetricSpec<'a> {
    pub(super) fn list(view: &dyn ClusterView, owner: &'a Object, target: &ScaleTarget) -> Vec<Self> {
        let pods = target.selector().unwrap_or_default().to_string();
        let parse = |entry: &'a xebec_model::MetricSpec| {
            let kind = metric_spec::TYPE.get(entry);
            let source =
                source_field(kind).and_then(|field| field.find(entry.json())).unwrap_or(&Value::Null);
            let query = subject(view, kind, source, pods.clone()).map(|subject| MetricQuery {
                namespace: owner.namespace().to_owned(),
                metric: metric_name(source).to_owned(),
                series: object_source::metric::SELECTOR.in_json().get(source).parse().to_string(),
                subject,
            });
            Self { kind, source, query }
        };
        hpa::spec::METRICS.get(owner).map(parse).collect()
    }

    /// Whether the metric has one value for all pods, and so also has one without pods.
    pub(super) fn is_shared(&self) -> bool {
        matches!(self.kind, "Object" | "External")
    }

    pub(super) fn target(&self) -> Result<MetricTarget, String> {
        let target = object_source::TARGET.in_json().get(self.source);
        let positive = |amount: Option<i128>| amount.filter(|amount| *amount > 0);
        let millis = |amount: Option<Quantity>| positive(amount.map(|it| it.millis()));
        let average = millis(metric_target::AVERAGE_VALUE.find(target)).map(MetricTarget::Average);
        let total = millis(metric_target::VALUE.find(target)).map(MetricTarget::Total);
        let utilization = positive(metric_target::AVERAGE_UTILIZATION.find(target).map(i128::from));
        let target = match self.kind {
            "Pods" => average,
            "Object" if metric_target::TYPE.get(target) == "Value" => total,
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
                format!("{} metric {name}", reference::KIND.get(described_object(self.source)))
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
    pub(super) fn status(&self, value: &MetricValue) -> MetricStatus {
        let mut source = self.source.clone();
        object_source::TARGET.in_json().remove(&mut source);
        if let Some(percent) = value.utilization {
            current::AVERAGE_UTILIZATION
                .in_json()
                .set(&mut source, i32::try_from(percent).unwrap_or(i32::MAX));
        }
        for (field, millis) in [(current::AVERAGE_VALUE, value.average), (current::VALUE, value.total)] {
            if let Some(millis) = millis {
                field.in_json().set(&mut source, self.quantity(i64::try_from(millis).unwrap_or(i64::MAX)));
            }
        }
        let mut entry = json!({"type": self.kind});
        if let Some(field) = source_field(self.kind) {
            field.set(&mut entry, source);
        }
        entry.into()
    }

    fn quantity(&self, millis: i64) -> Quantity {
        let is_memory = resource_source::NAME.in_json().get(self.source) == "memory";
        if is_memory { Quantity::from_bytes(millis / 1000) } else { Quantity::from_millis(millis) }
    }
}

fn source_field(kind: &str) -> Option<Field<Value, Json>> {
    let field = match kind {
        "Resource" => metric_spec::RESOURCE.untyped(),
        "ContainerResource" => metric_spec::CONTAINER_RESOURCE.untyped(),
        "Pods" => metric_spec::PODS.untyped(),
        "Object" => metric_spec::OBJECT.untyped(),
        "External" => metric_spec::EXTERNAL.untyped(),
        _ => return None,
    };
    Some(field.in_json())
}

fn metric_name(source: &Value) -> &str {
    let resource = resource_source::NAME.in_json().find(source);
    resource.unwrap_or_else(|| object_source::metric::NAME.in_json().get(source))
}

fn described_object(source: &Value) -> &CrossVersionObjectReference {
    object_source::DESCRIBED_OBJECT.in_json().get(source)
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
                resource => {
                    MetricSubject::Object { resource, name: reference::NAME.get(reference).to_owned() }
                }
            }
        }
        _ => MetricSubject::PodUsage {
            pods,
            container: resource_source::CONTAINER.in_json().find(source).map(str::to_owned),
        },
    })
}
