//! Counts and times the requests for resources, over REST and gRPC and from the leader's loops.

use std::collections::HashSet;
use std::sync::{Mutex, PoisonError};

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, NativeHistogramConfig};
use prometheus_client::registry::Registry;
use tokio::time::Instant;
use xebec_apimachinery::error::ApiError;

use crate::{Target, Verb};

/// Custom kinds come and go. Beyond this many sets of labels, new ones count as the resource `other`.
const MAX_LABEL_SETS: usize = 2048;
/// The alerts of kube-prometheus need the bounds 1, 5 and 30.
const BUCKET_SECONDS: [f64; 12] = [0.001, 0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 1.0, 2.0, 5.0, 30.0, 60.0];

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct RequestLabels {
    verb: &'static str,
    group: String,
    version: String,
    resource: String,
    subresource: String,
    scope: &'static str,
}

impl RequestLabels {
    pub(super) fn new(verb: Verb, target: &Target) -> Self {
        let scope = match (target.name.is_empty() && verb != Verb::Create, target.namespace.is_empty()) {
            (false, _) => "resource",
            (true, false) => "namespace",
            (true, true) => "cluster",
        };
        let verb = match verb {
            Verb::Get => "GET",
            Verb::List => "LIST",
            Verb::Watch => "WATCH",
            Verb::Create => "POST",
            Verb::Update => "PUT",
            Verb::Patch => "PATCH",
            Verb::Delete | Verb::DeleteCollection => "DELETE",
        };
        let row = &target.row;
        let [group, version, resource] = [row.group(), row.version(), row.plural()].map(str::to_owned);
        Self { verb, group, version, resource, subresource: target.subresource.clone(), scope }
    }
}

type CodeLabel = [(&'static str, u16); 1];

pub(crate) struct RequestMetrics {
    label_sets: Mutex<HashSet<RequestLabels>>,
    totals: Family<(RequestLabels, CodeLabel), Counter>,
    durations: Family<RequestLabels, Histogram>,
    reading: Gauge,
    writing: Gauge,
}

impl RequestMetrics {
    pub(super) fn new(registry: &mut Registry) -> Self {
        let in_flight = Family::<[(&str, &str); 1], Gauge>::default();
        let metrics = Self {
            label_sets: Mutex::default(),
            totals: Family::default(),
            durations: Family::new_with_constructor(|| {
                Histogram::new_classic_and_native(BUCKET_SECONDS, NativeHistogramConfig::default())
            }),
            reading: in_flight.get_or_create_owned(&[("request_kind", "readOnly")]),
            writing: in_flight.get_or_create_owned(&[("request_kind", "mutating")]),
        };
        registry.register("apiserver_request", "Answered requests", metrics.totals.clone());
        for name in ["apiserver_request_duration_seconds", "apiserver_request_sli_duration_seconds"] {
            registry.register(name, "Time until the answer starts", metrics.durations.clone());
        }
        registry.register("apiserver_current_inflight_requests", "Requests in progress", in_flight);
        metrics
    }

    pub(crate) fn start(&self, verb: Verb) -> RequestTimer<'_> {
        self.in_flight(verb).inc();
        RequestTimer { metrics: self, verb, started_at: Instant::now() }
    }

    fn in_flight(&self, verb: Verb) -> &Gauge {
        if verb.is_read() { &self.reading } else { &self.writing }
    }

    fn bounded(&self, labels: RequestLabels) -> RequestLabels {
        if self.durations.get(&labels).is_some() {
            return labels;
        }
        let mut known = self.label_sets.lock().unwrap_or_else(PoisonError::into_inner);
        if known.contains(&labels) || (known.len() < MAX_LABEL_SETS && known.insert(labels.clone())) {
            return labels;
        }
        RequestLabels {
            verb: labels.verb,
            resource: "other".into(),
            scope: labels.scope,
            ..RequestLabels::default()
        }
    }
}

/// A request in progress, until it is answered or its client leaves.
pub(crate) struct RequestTimer<'a> {
    metrics: &'a RequestMetrics,
    verb: Verb,
    started_at: Instant,
}

impl RequestTimer<'_> {
    pub(crate) fn finish(self, target: &Target, error: Option<&ApiError>) {
        let success = if self.verb == Verb::Create { 201 } else { 200 };
        let code = error.map_or(success, |error| error.reason.http_code());
        let labels = self.metrics.bounded(RequestLabels::new(self.verb, target));
        self.metrics.durations.get_or_create(&labels).observe(self.started_at.elapsed().as_secs_f64());
        self.metrics.totals.get_or_create(&(labels, [("code", code)])).inc();
    }
}

impl Drop for RequestTimer<'_> {
    fn drop(&mut self) {
        self.metrics.in_flight(self.verb).dec();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn further_resources_share_one_label() {
        let metrics = RequestMetrics::new(&mut Registry::default());
        let label = |number: usize| {
            metrics
                .bounded(RequestLabels { resource: number.to_string(), ..RequestLabels::default() })
                .resource
        };
        assert!((0..MAX_LABEL_SETS).all(|number| label(number) == number.to_string()));
        assert_eq!([MAX_LABEL_SETS, 7].map(label), ["other", "7"]);
    }
}
