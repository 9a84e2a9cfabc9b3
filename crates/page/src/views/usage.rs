//! CPU and memory. The cluster keeps no past measurements, so a plot begins when somebody first looks.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use maud::{Markup, html};
use xebec_api::object::Object;
use xebec_model::node;
use xebec_rpc::v1::metrics_client::MetricsClient;
use xebec_rpc::v1::{NodeMetricsRequest, PodMetricsRequest, Usage};

use crate::cluster_data::Loaded;
use crate::frame::{PageFrame, RECENT};

const KEPT_SECONDS: i64 = 15 * 60;
const MIN_PLOTTED_SECONDS: i64 = 30;

const MEASURES: [ResourceMeter; 2] = [
    ResourceMeter { label: "CPU", resource: "cpu", amount: |it| it.cores, format: format_cores },
    ResourceMeter { label: "Memory", resource: "memory", amount: |it| it.bytes, format: format_bytes },
];

/// What a meter or a plot shows.
struct ResourceMeter {
    label: &'static str,
    /// Its name in a node's status.
    resource: &'static str,
    amount: fn(UsedAmounts) -> f64,
    format: fn(f64) -> String,
}

#[derive(Clone, Copy, Default)]
struct UsedAmounts {
    cores: f64,
    bytes: f64,
}

#[derive(Clone)]
struct UsageSample {
    /// The time in Unix seconds.
    second: i64,
    by_name: Arc<BTreeMap<String, UsedAmounts>>,
}

/// The recent measurements, the oldest first.
#[derive(Clone, Default)]
pub(super) struct UsageSeries {
    measurements: VecDeque<UsageSample>,
}

pub(super) fn of_nodes(frame: &PageFrame<'_>) -> Loaded<Arc<UsageSeries>> {
    frame.poll("", RECENT, |session, before| async move {
        let call =
            |channel| async move { MetricsClient::new(channel).nodes(NodeMetricsRequest::default()).await };
        let nodes = session.client.call_service(true, call).await?.into_inner().nodes;
        Ok(UsageSeries::extended(
            before,
            (session.now)(),
            nodes.into_iter().map(|node| (node.name, node.usage)),
        ))
    })
}

/// The usage of these pods together, under the name `""`. The series belongs to `owner`, so it outlasts single pods.
pub(super) fn of_pods(frame: &PageFrame<'_>, owner: &Object, pods: &[&Object]) -> Loaded<Arc<UsageSeries>> {
    frame.poll(owner.uid(), RECENT, |session, before| {
        let names: BTreeSet<String> = pods.iter().map(|pod| pod.name().to_owned()).collect();
        let name = if let [only] = pods { only.name().to_owned() } else { String::new() };
        // Select by the labels that all these pods share, so that the masters need not ask every node.
        let labels = pods.iter().take(1).flat_map(|pod| pod.labels());
        let shared = labels.filter(|label| pods.iter().all(|pod| pod.labels().any(|other| other == *label)));
        let label_selector =
            shared.map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(",");
        let request = PodMetricsRequest { namespace: owner.namespace().to_owned(), name, label_selector };
        async move {
            let request = &request;
            let call = |channel| async move { MetricsClient::new(channel).pods(request.clone()).await };
            let measured = session.client.call_service(true, call).await?.into_inner().pods;
            let containers =
                measured.into_iter().filter(|pod| names.contains(&pod.name)).flat_map(|pod| pod.containers);
            Ok(UsageSeries::extended(before, (session.now)(), containers.map(|it| (String::new(), it.usage))))
        }
    })
}

impl UsageSeries {
    fn extended(
        before: Option<Arc<Self>>,
        now: i64,
        measured: impl Iterator<Item = (String, Option<Usage>)>,
    ) -> Self {
        let mut series = Arc::unwrap_or_clone(before.unwrap_or_default());
        let mut sums = BTreeMap::<_, UsedAmounts>::new();
        for (name, usage) in measured.filter_map(|(name, usage)| Some((name, usage?))) {
            let sum = sums.entry(name).or_default();
            sum.cores += usage.cpu_nanocores as f64 / 1e9;
            sum.bytes += usage.memory_working_set_bytes as f64;
        }
        series.measurements.retain(|it| now - it.second < KEPT_SECONDS);
        series.measurements.push_back(UsageSample { second: now, by_name: sums.into() });
        series
    }

    fn latest(&self, name: &str) -> Option<UsedAmounts> {
        self.measurements.back()?.by_name.get(name).copied()
    }

    pub(super) fn meters(&self, node: &Object) -> Markup {
        html! { div.meters { @for ResourceMeter { label, resource, amount, format } in MEASURES {
            @let total = xebec_api::quantity::parse(node::status::ALLOCATABLE.get(node).text(resource)).map_or(0.0, |it| it.millis() as f64 / 1e3);
            @let used = self.latest(node.name()).map(amount);
            small { (label) }
            progress max=(total) value=(used.unwrap_or(0.0)) aria-label=(label) {}
            small { (used.map_or_else(|| "–".to_owned(), format)) " / " (format(total)) }
        } } }
    }

    pub(super) fn plots(&self, name: &str) -> Markup {
        let samples: Vec<_> =
            self.measurements.iter().filter_map(|it| Some((it.second, *it.by_name.get(name)?))).collect();
        let (Some((first, _)), Some(last)) = (samples.first(), self.measurements.back()) else {
            return html! { p.empty { "No measurements yet." } };
        };
        let span = MIN_PLOTTED_SECONDS.max(last.second - first);
        let x = |second: i64| 1000 - (last.second - second) * 1000 / span;
        html! { div.plots { @for ResourceMeter { label, amount, format, .. } in MEASURES {
            @let peak = samples.iter().map(|(_, amounts)| amount(*amounts)).fold(0.0, f64::max);
            @let point = |(second, amounts): &(i64, UsedAmounts)| format!("{},{:.0} ", x(*second), 98.0 - 85.0 * amount(*amounts) / peak.max(0.005));
            @let line: String = samples.iter().map(point).collect();
            figure.card {
                h3 { (label) small { (self.latest(name).map_or_else(|| "–".to_owned(), |it| format(amount(it)))) " now · " (format(peak)) " at most" } }
                svg viewBox="0 0 1000 100" preserveAspectRatio="none" role="img" aria-label={(label) " over time"} {
                    path.area d={"M" (line) "V100 H" (x(*first)) " Z"} {}
                    path.line d={"M" (line) "h0"} {}
                }
                figcaption { small { (xebec_api::time::human_duration(span)) " ago" } small { "now" } }
            }
        } } }
    }
}

fn format_cores(cores: f64) -> String {
    if cores < 1.0 { format!("{:.0}m", cores * 1e3) } else { format!("{cores:.1}") }
}

fn format_bytes(bytes: f64) -> String {
    match bytes / f64::from(1 << 20) {
        mib @ ..10.0 => format!("{mib:.1} MiB"),
        mib @ ..1000.0 => format!("{mib:.0} MiB"),
        mib => format!("{:.1} GiB", mib / 1024.0),
    }
}
