//! What the pods' workers count between scrapes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use xebec_metrics::{Labels, LatencyHistogram, MetricsPage, labels};
use xebec_model::{
    ContainerStateTerminated, ContainerStatus, PodStatus, container_state_terminated as ended,
    container_status, pod_status,
};
use xebec_runtime::Sandbox;

type ProbeCounts = BTreeMap<ProbeSeries, u64>;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct ProbeSeries {
    container: String,
    kind: &'static str,
    result: &'static str,
}

pub(crate) struct PodCounters {
    /// From the arrival of a pod until it runs.
    pub(crate) starts: LatencyHistogram,
    /// By the pod's UID.
    probes: Mutex<BTreeMap<String, ProbeCounts>>,
    terminations: Mutex<BTreeMap<Labels, f64>>,
}

impl Default for PodCounters {
    fn default() -> Self {
        Self {
            starts: LatencyHistogram::for_slow_work(),
            probes: Mutex::default(),
            terminations: Mutex::default(),
        }
    }
}

impl PodCounters {
    pub(crate) fn count_probe(&self, uid: &str, container: &str, kind: &'static str, has_passed: bool) {
        let result = if has_passed { "successful" } else { "failed" };
        let key = ProbeSeries { container: container.to_owned(), kind, result };
        *self.probes().entry(uid.to_owned()).or_default().entry(key).or_default() += 1;
    }

    /// Counts the runs whose end is news.
    pub(crate) fn count_terminations(&self, before: &PodStatus, after: &PodStatus) {
        for (kind, list) in [
            ("container", pod_status::CONTAINER_STATUSES),
            ("init_container", pod_status::INIT_CONTAINER_STATUSES),
            ("ephemeral_container", pod_status::EPHEMERAL_CONTAINER_STATUSES),
        ] {
            let known: BTreeSet<&str> =
                list.get(before).filter_map(latest_end).map(|end| ended::CONTAINER_ID.get(end)).collect();
            for end in list
                .get(after)
                .filter_map(latest_end)
                .filter(|end| !known.contains(ended::CONTAINER_ID.get(end)))
            {
                let code = ended::EXIT_CODE.get(end).to_string();
                let names = labels(&[
                    ("container_type", kind),
                    ("exit_code", &code),
                    ("reason", ended::REASON.get(end)),
                ]);
                *self.terminations().entry(names).or_default() += 1.0;
            }
        }
    }

    pub(crate) fn terminations(&self) -> MutexGuard<'_, BTreeMap<Labels, f64>> {
        self.terminations.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn forget(&self, uid: &str) {
        self.probes().remove(uid);
    }

    /// `/metrics/probes`.
    pub(crate) fn probes_page(&self, pods: &[Sandbox]) -> MetricsPage {
        let mut page = MetricsPage::default();
        let mut series = Vec::new();
        for pod in pods {
            for (ProbeSeries { container, kind, result }, count) in
                self.probes().get(&pod.pod_uid).into_iter().flatten()
            {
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

fn latest_end(status: &ContainerStatus) -> Option<&ContainerStateTerminated> {
    container_status::state::TERMINATED.find(status).or(container_status::last_state::TERMINATED.find(status))
}
