//! The plots of an object, from what the nodes have kept: requests, connections, CPU and memory. Changes from the
//! history are marked on them, so that one sees errors begin with a rollout.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use maud::{Markup, html};
use xebec_apimachinery::object::Object;
use xebec_model::pod;
use xebec_rpc::v1::{HistoryRequest, TrafficRequest};
use xebec_traffic::{
    COARSE_STEP_SECONDS, ContainerKey, FINE_STEP_SECONDS, KEPT_SECONDS, PeriodAmount, RequestKey,
    ResourceUsage, Series, Tally, TrafficReport, Workload, format_latency,
};

use super::plot::{ChangeMark, PeriodValues, TimeAxis};
use super::usage::{format_bytes, format_cores};
use super::widgets::current;
use crate::cluster_data::Loaded;
use crate::frame::{PageFrame, RECENT, STABLE};
use crate::traffic;

const RANGES: [PlotRange; 2] = [
    PlotRange {
        name: "",
        label: "Last hour",
        seconds: 3600,
        step_seconds: FINE_STEP_SECONDS,
        refresh: RECENT,
    },
    PlotRange {
        name: "day",
        label: "Last day",
        seconds: KEPT_SECONDS,
        step_seconds: COARSE_STEP_SECONDS,
        refresh: STABLE,
    },
];
/// The plots of a young object span at least this many periods.
const MIN_PERIODS: u32 = 10;
const MAX_CHANGES: u64 = 200;
/// The most marks that are also spelled out below the plots.
const MAX_LISTED_MARKS: usize = 3;

struct PlotRange {
    /// The value of `range` in the URL.
    name: &'static str,
    label: &'static str,
    seconds: u32,
    step_seconds: u32,
    refresh: Duration,
}

/// An object, with all that counts towards its plots.
pub(super) struct PlotSubject<'a> {
    pub(super) object: &'a Object,
    pub(super) pods: Vec<&'a Object>,
    /// The Services whose traffic is the object's.
    pub(super) services: BTreeSet<&'a str>,
}

/// The values of all plots of a view.
#[derive(Default)]
struct PlottedValues {
    requests: PeriodValues,
    failed_requests: PeriodValues,
    latency_seconds: PeriodValues,
    connections: PeriodValues,
    failed_connections: PeriodValues,
    cores: PeriodValues,
    throttled_share: PeriodValues,
    memory_bytes: PeriodValues,
}

pub(super) fn view(frame: &PageFrame<'_>, subject: &PlotSubject<'_>) -> Loaded<Markup> {
    let range = RANGES.iter().find(|range| range.name == frame.route.get("range")).unwrap_or(&RANGES[0]);
    let object = subject.object;
    let request = TrafficRequest {
        namespace: object.namespace().to_owned(),
        seconds: range.seconds,
        node: if object.kind() == "Node" { object.name().to_owned() } else { String::new() },
        sockets: false,
    };
    let report = traffic::past(frame, request, range.refresh)?;
    let values = PlottedValues::new(&report, subject, range.step_seconds);
    let last_period = report.now / range.step_seconds;
    let Some(first_period) = values.first_period() else {
        return Ok(html! { p.empty { "No measurements yet." } });
    };
    let start = first_period.min(last_period.saturating_sub(MIN_PERIODS)) * range.step_seconds;
    let marks = find_marks(frame, subject, range, start);
    let axis = TimeAxis { start, now: report.now, step_seconds: range.step_seconds, marks };
    Ok(html! {
        div.plots {
            (axis.bars("Requests", &values.requests, &values.failed_requests))
            (axis.line("Mean latency", &values.latency_seconds, 0.005, format_latency))
            (axis.bars("Connections", &values.connections, &values.failed_connections))
            (axis.line("CPU", &values.cores, 0.005, format_cores))
            (axis.line("Throttled", &values.throttled_share, 1.0, |share| format!("{:.0}%", share * 100.0)))
            (axis.line("Memory", &values.memory_bytes, 1.0, format_bytes))
        }
        div.heading.plot-notes {
            div.chips { @for offered in &RANGES {
                a href=(frame.route.with("range", offered.name)) aria-current=[current(offered.name == range.name)] { (offered.label) }
            } }
            div.row {
                @for mark in axis.marks.iter().take(MAX_LISTED_MARKS).rev() { small.mark { (mark.text) } }
                @for gap in report.describe_gaps() { small { "Incomplete: " (gap) "." } }
            }
        }
    })
}

/// The changes after `start` of the object, its Services, its workloads and their configuration. The newest come first.
fn find_marks(
    frame: &PageFrame<'_>,
    subject: &PlotSubject<'_>,
    range: &PlotRange,
    start: u32,
) -> Vec<ChangeMark> {
    let namespace = subject.object.namespace();
    let changes = frame.poll(&format!("marks {namespace} {}", range.seconds), RECENT, |session, _| {
        let request =
            session.in_namespace(namespace).history_request(None, "", Some(&format!("{}s", range.seconds)));
        async move { session.list_changes(&HistoryRequest { limit: MAX_CHANGES, ..request? }).await }
    });
    let Ok(changes) = changes else { return Vec::new() };
    let workloads = subject.workloads();
    let mut related = BTreeSet::from([(subject.object.kind(), subject.object.name())]);
    related.extend(subject.services.iter().map(|name| ("Service", *name)));
    related.extend(workloads.iter().map(|workload| (workload.kind.as_str(), workload.name.as_str())));
    let references = subject.pods.iter().flat_map(|it| xebec_why::spec_references(pod::SPEC.get(it)));
    related.extend(references.map(|reference| (reference.kind, reference.name)));
    let marks = changes.items.iter().filter_map(|change| {
        let target = &change.target;
        let at = u32::try_from(change.time.as_second()).ok().filter(|at| *at >= start)?;
        let is_related = target.kind == "NetworkPolicy" && !subject.pods.is_empty()
            || related.contains(&(target.kind.as_str(), target.name.as_str()));
        let time = change.time.to_zoned_datetime(frame.now.time_zone().clone()).strftime("%H:%M");
        is_related.then(|| ChangeMark {
            at,
            text: format!("{time} {} {} {}", change.action.past_verb(), target.kind, target.name),
        })
    });
    marks.collect()
}

impl PlotSubject<'_> {
    fn workloads(&self) -> BTreeSet<Workload> {
        self.pods.iter().map(|pod| Workload::from_pod(pod)).collect()
    }

    /// An Ingress or a route has its own requests, and anything else those to its Services.
    fn has_request(&self, key: &RequestKey) -> bool {
        key.route_kind_and_name() == (self.object.kind(), self.object.name())
            || self.services.contains(key.service.as_str())
    }

    /// A workload keeps the usage of pods that are gone.
    fn has_container(&self, key: &ContainerKey, workloads: &BTreeSet<Workload>) -> bool {
        match self.object.kind() {
            "Pod" => key.pod == self.object.name(),
            "ReplicaSet" | "Job" => self.pods.iter().any(|pod| pod.name() == key.pod),
            "Service" => workloads.contains(&key.workload),
            _ => key.workload.is(self.object),
        }
    }
}

impl PlottedValues {
    fn new(report: &TrafficReport, subject: &PlotSubject<'_>, step_seconds: u32) -> Self {
        let mut values = Self::default();
        let namespace = subject.object.namespace();
        let mut request_times = BTreeMap::<u32, Tally>::new();
        for series in report.requests_in(namespace).iter().filter(|series| subject.has_request(&series.key)) {
            for (period, tally) in by_period(series, step_seconds) {
                add(&mut values.requests, period, tally.count.into());
                if series.key.outcome.is_failure() {
                    add(&mut values.failed_requests, period, tally.count.into());
                }
                request_times.entry(period).or_default().add(tally);
            }
        }
        values.latency_seconds =
            request_times.into_iter().map(|(period, tally)| (period, tally.mean_seconds())).collect();
        for series in subject.services.iter().flat_map(|service| report.connections_to(namespace, service)) {
            for (period, tally) in by_period(series, step_seconds) {
                add(&mut values.connections, period, tally.count.into());
                if series.key.outcome.is_failure() {
                    add(&mut values.failed_connections, period, tally.count.into());
                }
            }
        }
        let workloads = subject.workloads();
        for series in report.usage.iter().filter(|series| subject.has_container(&series.key, &workloads)) {
            by_period(series, step_seconds)
                .into_iter()
                .for_each(|(period, usage)| values.add_usage(period, usage));
        }
        if values.throttled_share.values().all(|share| *share == 0.0) {
            values.throttled_share.clear();
        }
        values
    }

    fn add_usage(&mut self, period: u32, usage: ResourceUsage) {
        add(&mut self.cores, period, usage.cores());
        add(&mut self.memory_bytes, period, usage.memory_bytes.into());
        // The container that is throttled the most stands for all.
        let share = self.throttled_share.entry(period).or_default();
        *share = share.max(usage.throttled_share());
    }

    fn first_period(&self) -> Option<u32> {
        [&self.requests, &self.connections, &self.cores]
            .into_iter()
            .filter_map(|values| values.keys().next())
            .min()
            .copied()
    }
}

fn by_period<K, A: PeriodAmount>(series: &Series<K, A>, step_seconds: u32) -> BTreeMap<u32, A> {
    let mut periods = BTreeMap::<u32, A>::new();
    series
        .points
        .iter()
        .for_each(|point| periods.entry(point.at / step_seconds).or_default().add(point.amount));
    periods
}

fn add(values: &mut PeriodValues, period: u32, value: f64) {
    *values.entry(period).or_default() += value;
}
