//! The ingress's metrics, under the names of ingress-nginx, and the counts that the node's agent takes.
//!
//! A series begins with the first request to a backend of the table, and ends with that backend.

use std::collections::HashMap;
use std::hash::BuildHasher as _;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Duration;

use foldhash::quality::RandomState;
use xebec_ingress_routes::{IngressBackend, IngressTable};
use xebec_metrics::{Labels, LatencyHistogram, MetricsPage, labels};
use xebec_traffic::{CountedRequests, PeriodAmount as _, RequestKey, RequestOutcome, ServerCounts, Tally};

/// The port, as for ingress-nginx.
pub(crate) const METRICS_PORT: u16 = 10254;

/// Sorted. Any other status counts as the first of its class (RFC 9110, section 15).
const STATUSES: [u16; 32] = [
    100, 101, 200, 201, 202, 204, 206, 300, 301, 302, 303, 304, 307, 308, 400, 401, 403, 404, 405, 408, 409,
    410, 412, 413, 422, 429, 499, 500, 501, 502, 503, 504,
];

/// The counts of one Service of one Ingress.
#[derive(Default)]
pub(crate) struct BackendMetrics {
    names: BackendNames,
    requests: [AtomicU64; STATUSES.len()],
    duration: LatencyHistogram,
    /// The requests that the agent has not taken yet. The list has at most one entry for each outcome.
    pending: Mutex<Vec<(RequestOutcome, Tally)>>,
}

#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct BackendNames {
    namespace: String,
    ingress: String,
    service: String,
}

impl BackendNames {
    fn labels(&self) -> Labels {
        labels(&[("namespace", &self.namespace), ("ingress", &self.ingress), ("service", &self.service)])
    }
}

impl BackendMetrics {
    pub(crate) fn record(&self, outcome: RequestOutcome, elapsed: Duration) {
        let class = (outcome.status / 100).clamp(1, 5) * 100;
        let found = STATUSES.binary_search(&outcome.status).or_else(|_| STATUSES.binary_search(&class));
        let Ok(index) = found else { return };
        self.requests[index].fetch_add(1, Ordering::Relaxed);
        self.duration.observe(elapsed);

        let outcome = RequestOutcome { status: STATUSES[index], ..outcome };
        let mut pending = self.pending.lock().unwrap_or_else(PoisonError::into_inner);
        match pending.iter_mut().find(|(known, _)| *known == outcome) {
            Some((_, tally)) => tally.add(Tally::from_duration(elapsed)),
            None => pending.push((outcome, Tally::from_duration(elapsed))),
        }
    }

    fn take_counts(&self) -> impl Iterator<Item = CountedRequests> {
        let pending = std::mem::take(&mut *self.pending.lock().unwrap_or_else(PoisonError::into_inner));
        pending.into_iter().map(|(outcome, tally)| {
            let key = RequestKey {
                namespace: self.names.namespace.clone(),
                route: self.names.ingress.clone(),
                service: self.names.service.clone(),
                outcome,
            };
            CountedRequests { key, tally }
        })
    }

    /// The statuses that have occurred, with their counts.
    fn requests(&self) -> impl Iterator<Item = (u16, u64)> {
        let counts = self.requests.iter().map(|count| count.load(Ordering::Relaxed));
        STATUSES.into_iter().zip(counts).filter(|(_, count)| *count > 0)
    }
}

/// The counts of all backends.
#[derive(Default)]
pub(crate) struct IngressMetrics {
    /// By the hash of their labels, which takes no allocation to look up.
    series: RwLock<HashMap<u64, Arc<BackendMetrics>, RandomState>>,
    hasher: RandomState,
}

impl IngressMetrics {
    /// Forgets the backends that the table lacks.
    pub(crate) fn retain(&self, table: &IngressTable) {
        let names =
            table.backends.iter().flat_map(|backend| [series_key(backend), key_without_service(backend)]);
        let keys = Vec::from_iter(names.map(|names| self.hasher.hash_one(names)));
        let mut series = self.series.write().unwrap_or_else(PoisonError::into_inner);
        *series = keys.iter().filter_map(|key| series.remove_entry(key)).collect();
    }

    pub(crate) fn of_backend(&self, backend: &IngressBackend) -> Arc<BackendMetrics> {
        self.find_or_insert(series_key(backend))
    }

    /// For the requests of this backend's Ingress that no rule has matched.
    pub(crate) fn without_service(&self, backend: &IngressBackend) -> Arc<BackendMetrics> {
        self.find_or_insert(key_without_service(backend))
    }

    fn find_or_insert(&self, names: [&str; 3]) -> Arc<BackendMetrics> {
        let key = self.hasher.hash_one(names);
        if let Some(known) = self.series.read().unwrap_or_else(PoisonError::into_inner).get(&key) {
            return Arc::clone(known);
        }
        let [namespace, ingress, service] = names.map(str::to_owned);
        let names = BackendNames { namespace, ingress, service };
        let new = Arc::new(BackendMetrics { names, ..BackendMetrics::default() });
        Arc::clone(self.series.write().unwrap_or_else(PoisonError::into_inner).entry(key).or_insert(new))
    }

    /// Returns the requests since the last call.
    pub(crate) fn take_counts(&self) -> ServerCounts {
        let series = self.series.read().unwrap_or_else(PoisonError::into_inner);
        let requests = series.values().flat_map(|metrics| metrics.take_counts()).collect();
        ServerCounts { requests, ..ServerCounts::default() }
    }

    pub(crate) fn scrape(&self, connections: usize) -> MetricsPage {
        let mut entries =
            Vec::from_iter(self.series.read().unwrap_or_else(PoisonError::into_inner).values().cloned());
        entries.sort_by(|a, b| a.names.cmp(&b.names));
        let requests = entries.iter().flat_map(|metrics| {
            metrics.requests().map(|(status, count)| {
                let mut labels = metrics.names.labels();
                labels.push(("status", status.to_string()));
                (labels, count as f64)
            })
        });
        let durations = entries.iter().map(|metrics| (metrics.names.labels(), &metrics.duration));
        let mut page = MetricsPage::default();
        page.numbers("nginx_ingress_controller_requests", "Requests since the start", requests);
        page.histograms(
            "nginx_ingress_controller_request_duration_seconds",
            "Time until the response ends",
            durations,
        );
        page.numbers(
            "nginx_ingress_controller_nginx_process_connections",
            "Connections of clients",
            [(labels(&[("state", "active")]), connections as f64)],
        );
        page
    }
}

fn key_without_service(backend: &IngressBackend) -> [&str; 3] {
    [&backend.namespace, &backend.ingress, ""]
}

fn series_key(backend: &IngressBackend) -> [&str; 3] {
    [&backend.namespace, &backend.ingress, &backend.service]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rare_statuses_count_as_their_class() {
        let metrics = BackendMetrics::default();
        for status in [404, 418, 507, 999] {
            metrics.record(RequestOutcome { status, fault: None }, Duration::ZERO);
        }
        assert_eq!(metrics.requests().collect::<Vec<_>>(), [(400, 1), (404, 1), (500, 2)]);
        let take = || Vec::from_iter(metrics.take_counts().map(|it| (it.key.outcome.status, it.tally.count)));
        assert_eq!(take(), [(404, 1), (400, 1), (500, 2)]);
        assert_eq!(take(), [], "the agent gets each request once");
    }
}
