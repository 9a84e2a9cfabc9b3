//! Probes. Each run of a container has one task, which sends its results to the pod's worker.

mod attempt;
mod grpc;
mod http;
mod schedule;
mod success;
mod tls;

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;

use futures::FutureExt as _;
use tokio::sync::mpsc;
use tokio_util::task::AbortOnDropHandle;
use xebec_model::Container;

pub(crate) use self::attempt::{ProbeTarget, http_get};
pub(crate) use self::tls::speaks_tls;
use super::model::{InitialProbeState, WorkerMessage};

/// The probe tasks of a pod, by run ID.
#[derive(Default)]
pub(crate) struct ProbeTasks(BTreeMap<String, AbortOnDropHandle<()>>);

impl ProbeTasks {
    pub(crate) fn start(
        &mut self,
        target: ProbeTarget,
        container: &Container,
        initial: InitialProbeState,
        messages: mpsc::Sender<WorkerMessage>,
    ) {
        let run = target.run.clone();
        let probes = schedule::run_probes(target, container.clone(), initial, messages.clone());
        let task = tokio::spawn(report_panic(probes, run.clone(), messages));
        self.0.insert(run, AbortOnDropHandle::new(task));
    }

    /// Stops the probes of runs that have ended.
    pub(crate) fn retain_runs(&mut self, is_running: impl Fn(&str) -> bool) {
        self.0.retain(|run, _| is_running(run));
    }

    pub(crate) async fn stop(&mut self) {
        for task in std::mem::take(&mut self.0).into_values() {
            task.abort();
            // The task was aborted, so an error is expected.
            let _ = task.await;
        }
    }
}

/// After a panic nothing probes the run any more, so it must not stay ready.
async fn report_panic(probes: impl Future<Output = ()>, run: String, messages: mpsc::Sender<WorkerMessage>) {
    if AssertUnwindSafe(probes).catch_unwind().await.is_ok() {
        return;
    }
    let message = "The agent failed to probe the container: report the panic in its log as a bug".to_owned();
    // The worker may have ended.
    let _ = messages.send(WorkerMessage::ProbeFailed { run: run.clone(), message }).await;
    let _ = messages.send(WorkerMessage::ReadinessChanged { run, ready: false }).await;
}

#[cfg(test)]
mod tests;
