//! What the pods' workers count between scrapes.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use xebec_metrics::{LatencyHistogram, MetricsPage, labels};
use xebec_runtime::Sandbox;

/// By container, type of probe, and result.
type ProbeCounts = BTreeMap<(String, &'static str, &'static str), u64>;

pub(crate) struct PodCounters {
    /// From the arrival of a pod until it runs.
    pub(crate) starts: LatencyHistogram,
    /// By the pod's UID.
    probes: Mutex<BTreeMap<String, ProbeCounts>>,
}

impl Default for PodCounters {
    fn default() -> Self {
        Self { starts: LatencyHistogram::for_slow_work(), probes: Mutex::default() }
    }
}

impl PodCounters {
    pub(crate) fn count_probe(&self, uid: &str, container: &str, kind: &'static str, has_passed: bool) {
        let key = (container.to_owned(), kind, if has_passed { "successful" } else { "failed" });
        *self.probes().entry(uid.to_owned()).or_default().entry(key).or_default() += 1;
    }

    pub(crate) fn forget(&self, uid: &str) {
        self.probes().remove(uid);
    }

    /// `/metrics/probes`.
    pub(super) fn probes_page(&self, pods: &[Sandbox]) -> MetricsPage {
        let (mut page, mut series) = (MetricsPage::default(), Vec::new());
        for pod in pods {
            for ((container, kind, result), count) in self.probes().get(&pod.pod_uid).into_iter().flatten() {
                let names = labels(&[
                    ("container", container),
                    ("namespace", &pod.namespace),
                    ("pod", &pod.name),
                    ("pod_uid", &pod.pod_uid),
                    ("probe_type", kind),
                    ("result", result),
                ]);
                series.push((names, *count as f64));
            }
        }
        page.numbers("prober_probe_total", "Probes by result", series);
        page
    }

    fn probes(&self) -> MutexGuard<'_, BTreeMap<String, ProbeCounts>> {
        self.probes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
