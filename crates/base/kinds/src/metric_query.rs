//! What an autoscaler asks of the three metrics APIs, and how their answers read. The API server sends
//! the queries, and the controller decides from the samples.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use xebec_apimachinery::quantity::Quantity;
use xebec_json::Value;
use xebec_model::{container_metrics, list, metric_value, object, pod_metrics};

/// One request for the values of a metric.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetricQuery {
    /// The autoscaler's namespace.
    pub namespace: String,
    /// The name of the metric, or of the resource.
    pub metric: String,
    /// The label selector of the metric's series. Empty for all.
    pub series: String,
    /// What is measured.
    pub subject: MetricSubject,
}

/// What a metric measures. It determines the API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MetricSubject {
    /// The use of a resource by pods, from `metrics.k8s.io`.
    PodUsage {
        /// The label selector of the pods.
        pods: String,
        /// `None` for the sum of all containers.
        container: Option<String>,
    },
    /// Each pod that a label selector matches, from `custom.metrics.k8s.io`.
    Pods(String),
    /// One object, from `custom.metrics.k8s.io`.
    Object {
        /// Such as `ingresses.networking.k8s.io`.
        resource: String,
        /// The object's name.
        name: String,
    },
    /// The autoscaler's namespace, from `custom.metrics.k8s.io`.
    Namespace,
    /// Something outside the cluster, from `external.metrics.k8s.io`.
    External,
}

/// One value of a metric.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetricSample {
    /// The name of the measured object. Empty for an external metric.
    pub name: String,
    /// The value in thousandths.
    pub millis: i64,
    /// When the measurement began, if the API says so.
    pub since: Option<Timestamp>,
}

/// The samples of a query, or why there are none.
pub type MetricAnswer = Result<Vec<MetricSample>, String>;

impl MetricQuery {
    /// The API group, and the versions that Xebec reads, the preferred one first.
    #[must_use]
    pub fn api(&self) -> (&'static str, &'static [&'static str]) {
        match self.subject {
            MetricSubject::PodUsage { .. } => ("metrics.k8s.io", &["v1beta1"]),
            MetricSubject::External => ("external.metrics.k8s.io", &["v1beta1"]),
            _ => ("custom.metrics.k8s.io", &["v1beta2", "v1beta1"]),
        }
    }

    /// The segments of the path below the API's version, not yet escaped.
    #[must_use]
    pub fn path_segments(&self) -> Vec<&str> {
        let metric = self.metric.as_str();
        let rest = match &self.subject {
            MetricSubject::PodUsage { .. } => vec!["pods"],
            MetricSubject::Pods(_) => vec!["pods", "*", metric],
            MetricSubject::Object { resource, name } => vec![resource.as_str(), name.as_str(), metric],
            MetricSubject::Namespace => vec!["metrics", metric],
            MetricSubject::External => vec![metric],
        };
        ["namespaces", self.namespace.as_str()].into_iter().chain(rest).collect()
    }

    /// The query parameters that have a value.
    pub fn parameters(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let (objects, series) = match &self.subject {
            MetricSubject::PodUsage { pods, .. } | MetricSubject::Pods(pods) => {
                (pods.as_str(), self.series.as_str())
            }
            MetricSubject::External => (self.series.as_str(), ""),
            _ => ("", self.series.as_str()),
        };
        let all = [("labelSelector", objects), ("metricLabelSelector", series)];
        all.into_iter().filter(|(_, value)| !value.is_empty())
    }

    /// The samples in the API's answer. An item without the metric has none.
    #[must_use]
    pub fn samples(&self, list: &Value) -> Vec<MetricSample> {
        let items = list::ITEMS.in_json().get(list);
        let sample = |item: &Value| match &self.subject {
            MetricSubject::PodUsage { container, .. } => self.usage_sample(item, container.as_deref()),
            _ => Some(MetricSample {
                name: metric_value::described_object::NAME.in_json().get(item).to_owned(),
                millis: millis(metric_value::VALUE.in_json().find(item)?)?,
                since: None,
            }),
        };
        items.filter_map(sample).collect()
    }

    fn usage_sample(&self, pod: &Value, container: Option<&str>) -> Option<MetricSample> {
        let containers = pod_metrics::CONTAINERS.in_json().get(pod);
        let counted = containers
            .filter(|it| container.is_none_or(|name| container_metrics::NAME.find(it) == Some(name)));
        let amounts: Vec<i64> = counted
            .map(|it| millis(container_metrics::USAGE.get(it).get(&self.metric)?))
            .collect::<Option<_>>()?;
        let window = pod_metrics::WINDOW.in_json().get(pod).parse::<SignedDuration>();
        let window = window.map_or(Duration::ZERO, SignedDuration::unsigned_abs);
        Some(MetricSample {
            name: object::metadata::NAME.in_json().find(pod)?.to_owned(),
            millis: amounts.into_iter().reduce(i64::saturating_add)?,
            since: pod_metrics::TIMESTAMP.in_json().find(pod).and_then(|end| end.checked_sub(window).ok()),
        })
    }
}

fn millis(quantity: Quantity) -> Option<i64> {
    let millis = quantity.millis();
    i64::try_from(millis.clamp(i64::MIN.into(), i64::MAX.into())).ok()
}

#[cfg(test)]
mod tests {
    use xebec_apimachinery::time;
    use xebec_json::json;

    use super::*;

    #[test]
    fn usage_is_that_of_all_containers_or_of_one() {
        let pod = |name: &str, sidecar: Value| {
            json!({"metadata": {"name": name}, "timestamp": "2026-11-24T10:00:20Z", "window": "15.5s",
                "containers": [{"name": "main", "usage": {"cpu": "1500000n"}}, {"name": "log", "usage": sidecar}]})
        };
        let list = json!({"items": [pod("a", json!({"cpu": "1"})), pod("b", json!({})), 7]});
        let read = |container: Option<&str>| {
            let subject =
                MetricSubject::PodUsage { pods: String::new(), container: container.map(Into::into) };
            let query =
                MetricQuery { namespace: "a".into(), metric: "cpu".into(), series: "".into(), subject };
            query.samples(&list)
        };
        let since = time::parse("2026-11-24T10:00:04.5Z");
        let sample = |name: &str, millis| MetricSample { name: name.into(), millis, since };
        assert_eq!(read(None), [sample("a", 1002)]);
        assert_eq!(read(Some("main")), [sample("a", 2), sample("b", 2)]);
        assert_eq!(read(Some("other")), []);
    }
}
