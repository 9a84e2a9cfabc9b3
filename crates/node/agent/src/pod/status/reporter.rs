//! Writes a pod's status to the API in its own task, so that the pod's worker never waits for a master. It
//! retries the latest report until the API has it.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinHandle;
use xebec_apimachinery::object::Object;
use xebec_client::{ApiError, Client, Reason};
use xebec_model::{PodStatus, pod};

use crate::clock::Clock;
use crate::pod::model::DesiredPod;
use crate::pod::status;

/// The pause between two attempts while no master accepts the status.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// The same after a master has refused the status itself, for example for its size.
const REFUSAL_RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// The number of write conflicts in a row that count as a failure.
const MAX_CONFLICTS: usize = 5;
/// How long the last write may take.
const FINAL_WRITE_TIMEOUT: Duration = Duration::from_secs(3);

/// The pod as the API had it, and its new status.
#[derive(Clone)]
struct StatusReport {
    object: Arc<Object>,
    status: PodStatus,
}

/// Writes the status of one pod.
pub(crate) struct StatusReporter {
    reports: watch::Sender<Option<StatusReport>>,
    task: JoinHandle<()>,
}

impl StatusReporter {
    pub(crate) fn start(client: Client, clock: Clock) -> Self {
        let (reports, receiver) = watch::channel(None);
        Self { reports, task: tokio::spawn(write_reports(client, clock, receiver)) }
    }

    /// Writes to the object of a static pod instead of the API.
    pub(crate) fn start_local(pod: watch::Sender<DesiredPod>, clock: Clock) -> Self {
        let (reports, receiver) = watch::channel(None);
        Self { reports, task: tokio::spawn(write_local_reports(pod, clock, receiver)) }
    }

    pub(crate) fn report(&self, object: Arc<Object>, status: PodStatus) {
        self.reports.send_replace(Some(StatusReport { object, status }));
    }

    /// Ends the task after the last report is written or has timed out.
    pub(crate) async fn finish(self) {
        drop(self.reports);
        let mut task = self.task;
        if tokio::time::timeout(FINAL_WRITE_TIMEOUT, &mut task).await.is_err() {
            task.abort();
            // The task was aborted, so an error is expected.
            let _ = task.await;
        }
    }
}

async fn write_reports(client: Client, clock: Clock, mut reports: watch::Receiver<Option<StatusReport>>) {
    // The object as of the last write: the watch may still have an older one.
    let mut stored: Option<Object> = None;
    while reports.changed().await.is_ok() {
        loop {
            let report = reports.borrow_and_update().clone();
            let Some(report) = report else { break };
            let Err(error) = write(&client, &clock, &mut stored, &report).await else { break };
            tracing::warn!(%error, pod = report.object.name(), "failed to update pod status");
            let is_refused = matches!(error.reason, Reason::BadRequest | Reason::Invalid);
            let pause = if is_refused { REFUSAL_RETRY_INTERVAL } else { RETRY_INTERVAL };
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                changed = reports.changed() => if changed.is_err() { return },
            }
        }
    }
}

async fn write_local_reports(
    pod: watch::Sender<DesiredPod>,
    clock: Clock,
    mut reports: watch::Receiver<Option<StatusReport>>,
) {
    while reports.changed().await.is_ok() {
        let Some(report) = reports.borrow_and_update().clone() else { continue };
        pod.send_if_modified(|pod| {
            let DesiredPod::Bound(object) = pod else { return false };
            let merged = status::merge_if_changed(pod::STATUS.get(object), &report.status, clock.now());
            let Some(merged) = merged else { return false };
            pod::STATUS.set(Arc::make_mut(object), merged);
            true
        });
    }
}

/// Writes the status if it differs. After a conflict, reads the pod again.
async fn write(
    client: &Client,
    clock: &Clock,
    stored: &mut Option<Object>,
    report: &StatusReport,
) -> Result<(), ApiError> {
    stored.take_if(|stored| revision(stored) <= revision(&report.object));
    let mut base = stored.as_ref().unwrap_or(&report.object).clone();
    for _ in 0..MAX_CONFLICTS {
        if base.uid() != report.object.uid() {
            return Ok(());
        }
        let merged = status::merge_if_changed(pod::STATUS.get(&base), &report.status, clock.now());
        let Some(merged) = merged else { return Ok(()) };
        pod::STATUS.set(&mut base, merged);
        match client.update_status(pod::KIND, &base).await {
            Ok(object) => {
                *stored = Some(object);
                return Ok(());
            }
            Err(error) if error.reason == Reason::NotFound => return Ok(()),
            Err(error) if error.reason == Reason::Conflict => {
                match client.find(pod::KIND, base.namespace(), base.name()).await? {
                    Some(object) => base = object,
                    None => return Ok(()),
                }
            }
            Err(error) => return Err(error),
        }
    }
    Err(ApiError::new(Reason::Conflict, "every attempt conflicted with another write"))
}

fn revision(object: &Object) -> u64 {
    object.resource_version().parse().unwrap_or_default()
}
