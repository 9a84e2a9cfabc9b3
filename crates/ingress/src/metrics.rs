//! The ingress's metrics, under the names of ingress-nginx.
//!
//! A series begins with the first request to a backend of the table, and ends with that backend.

use std::collections::HashMap;
use std::hash::BuildHasher as _;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use foldhash::quality::RandomState;
use xebec_ingress_routes::{IngressBackend, IngressTable};
use xebec_metrics::{Labels, LatencyHistogram, MetricsPage, labels};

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
    labels: Labels,
    requests: [AtomicU64; STATUSES.len()],
    duration: LatencyHistogram,
}

impl BackendMetrics {
    pub(crate) fn record(&self, status: u16, elapsed: Duration) {
        let class = (status / 100).clamp(1, 5) * 100;
        if let Ok(index) = STATUSES.binary_search(&status).or_else(|_| STATUSES.binary_search(&class)) {
            self.requests[index].fetch_add(1, Ordering::Relaxed);
        }
        self.duration.observe(elapsed);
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
        let keys: Vec<_> =
            table.backends.iter().map(|backend| self.hasher.hash_one(series_key(backend))).collect();
        let mut series = self.series.write().unwrap_or_else(PoisonError::into_inner);
        *series = keys.iter().filter_map(|key| series.remove_entry(key)).collect();
    }

    pub(crate) fn of_backend(&self, backend: &IngressBackend) -> Arc<BackendMetrics> {
        let key = self.hasher.hash_one(series_key(backend));
        if let Some(known) = self.series.read().unwrap_or_else(PoisonError::into_inner).get(&key) {
            return Arc::clone(known);
        }
        let new = Arc::new(BackendMetrics { labels: series_labels(backend), ..BackendMetrics::default() });
        Arc::clone(self.series.write().unwrap_or_else(PoisonError::into_inner).entry(key).or_insert(new))
    }

    pub(crate) fn scrape(&self, connections: usize) -> MetricsPage {
        let mut entries =
            Vec::from_iter(self.series.read().unwrap_or_else(PoisonError::into_inner).values().cloned());
        entries.sort_by(|a, b| a.labels.cmp(&b.labels));
        let requests = entries.iter().flat_map(|metrics| {
            metrics.requests().map(|(status, count)| {
                let mut labels = metrics.labels.clone();
                labels.push(("status", status.to_string()));
                (labels, count as f64)
            })
        });
        let durations = entries.iter().map(|metrics| (metrics.labels.clone(), &metrics.duration));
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

fn series_key(backend: &IngressBackend) -> [&str; 3] {
    [&backend.namespace, &backend.ingress, &backend.service]
}

fn series_labels(backend: &IngressBackend) -> Labels {
    ["namespace", "ingress", "service"].into_iter().zip(series_key(backend).map(str::to_owned)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rare_statuses_count_as_their_class() {
        let metrics = BackendMetrics::default();
        for status in [404, 418, 507, 999] {
            metrics.record(status, Duration::ZERO);
        }
        assert_eq!(metrics.requests().collect::<Vec<_>>(), [(400, 1), (404, 1), (500, 2)]);
    }
}
