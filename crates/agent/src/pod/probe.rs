//! Probes. Each run of a container has one task, which sends its results to the pod's worker.

mod attempt;
mod grpc;
mod http;
mod schedule;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::Container;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use xebec_runtime::Runtime;

pub(crate) use self::attempt::http_get;

/// A message to a pod's worker from its probes, hooks, volumes or the eviction loop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum WorkerMessage {
    /// The run's `postStart` hook has succeeded.
    PostStartSucceeded { run: String },
    /// The run got its SIGTERM, after its `preStop` hook.
    SigtermSent { run: String },
    /// The run's startup probe has succeeded.
    StartupSucceeded { run: String },
    /// The run became ready or unready.
    ReadinessChanged { run: String, ready: bool },
    /// One attempt of a probe failed.
    ProbeFailed { run: String, why: String },
    /// The run failed a liveness probe, a startup probe or a hook, and must stop.
    RunFailed { run: String, failed: &'static str, grace_seconds: Option<i64> },
    /// The pod must be evicted. `is_disruption` is true when the node is under pressure, false when the pod
    /// exceeds its own limit.
    Evict { message: String, is_disruption: bool },
}

/// The run to probe.
#[derive(Clone)]
pub(crate) struct ProbeTarget {
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) pod_uid: String,
    pub(crate) run: String,
    pub(crate) ip: Option<IpAddr>,
}

/// What the worker knows about a run when its probes start.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct InitialProbeState {
    /// Its startup probe has succeeded.
    pub(crate) started: bool,
    /// It was ready before the agent restarted.
    pub(crate) ready: bool,
    /// How long it has been running.
    pub(crate) age: Duration,
}

/// The probe tasks of a pod, by run id.
#[derive(Default)]
pub(crate) struct ProbeTasks(BTreeMap<String, JoinHandle<()>>);

impl ProbeTasks {
    pub(crate) fn start(
        &mut self,
        target: ProbeTarget,
        container: &Container,
        known: InitialProbeState,
        messages: mpsc::Sender<WorkerMessage>,
    ) {
        let run = target.run.clone();
        let task = tokio::spawn(schedule::run_probes(target, container.clone(), known, messages));
        self.0.insert(run, task);
    }

    /// Stops the probes of runs that have ended.
    pub(crate) fn retain_runs(&mut self, runs: impl Fn(&str) -> bool) {
        self.0.retain(|run, task| {
            let keep = runs(run);
            if !keep {
                task.abort();
            }
            keep
        });
    }

    pub(crate) async fn stop(&mut self) {
        for task in std::mem::take(&mut self.0).into_values() {
            task.abort();
            // A cancelled task is expected.
            let _ = task.await;
        }
    }
}

#[cfg(test)]
mod tests;
