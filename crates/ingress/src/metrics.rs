//! The ingress's metrics, under the names of ingress-nginx.
//!
//! The table decides which series exist, so a request takes no lock and no allocation, and cannot add one.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use xebec_dataplane::ingress::{IngressBackend, IngressTable};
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

/// The counts of the current table's backends, sorted by their series.
#[derive(Default)]
pub(crate) struct IngressMetrics(ArcSwap<Vec<(Arc<IngressBackend>, Arc<BackendMetrics>)>>);

impl IngressMetrics {
    /// Keeps the counts of the backends that stay, and forgets the others.
    pub(crate) fn set_table(&self, table: &IngressTable) {
        let mut backends: Vec<_> = table.backends.iter().collect();
        backends.sort_by_key(|backend| series_key(backend));
        backends.dedup_by_key(|backend| series_key(backend));
        let entries =
            backends.into_iter().map(|backend| (Arc::clone(backend), self.find(backend).unwrap_or_default()));
        self.0.store(Arc::new(entries.collect()));
    }

    pub(crate) fn find(&self, backend: &IngressBackend) -> Option<Arc<BackendMetrics>> {
        let entries = self.0.load();
        let index =
            entries.binary_search_by_key(&series_key(backend), |(known, _)| series_key(known)).ok()?;
        Some(Arc::clone(&entries[index].1))
    }

    pub(crate) fn scrape(&self, connections: usize) -> MetricsPage {
        let entries = self.0.load_full();
        let requests = entries.iter().flat_map(|(backend, metrics)| {
            metrics.requests().map(|(status, count)| {
                let mut labels = series_labels(backend);
                labels.push(("status", status.to_string()));
                (labels, count as f64)
            })
        });
        let durations = entries.iter().map(|(backend, metrics)| (series_labels(backend), &metrics.duration));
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
