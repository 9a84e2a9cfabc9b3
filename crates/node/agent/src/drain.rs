//! Drains the node before its host shuts down, or for `xebec drain`. It needs no master.
//!
//! ```text
//!   logind ─┬─► requests ─► drain loop ─► order ─► pod workers, node reporter
//!   socket ─┘
//! ```
//!
//! Unlike the kubelet, the agent does not fail the pods that it stops. They stay bound and start again after
//! the drain, unless the leader has moved them. So a reboot leaves no dead pods behind.

pub(crate) mod logind;
pub(crate) mod requests;
pub(crate) mod socket;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_model::pod;
use xebec_runtime::{Runtime, RuntimeError, Sandbox};

use self::requests::DrainRequests;
use crate::clock::Clock;
use crate::container_run::{has_running_containers, is_running};
use crate::node::drain_order::{DrainOrder, DrainStage, ShutdownWindow};
use crate::pod::api_status::is_reported_running;
use crate::pod::machine::deletion_grace_seconds;
use crate::pod::priority::drain_stage;
use crate::replication::departure::CopyDeparture;
use crate::static_uid::mirrored_uid;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long a drain waits for a master: for the first list of pods, and to store their last status.
const MASTER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a container may take to end after its grace period, or after SIGKILL.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Leads the pods through the stages of a drain.
pub(crate) struct DrainLoop {
    pub(crate) requests: DrainRequests,
    pub(crate) orders: watch::Sender<Option<DrainOrder>>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) clock: Clock,
    pub(crate) pods: Arc<Cache>,
    pub(crate) services: Arc<Cache>,
    pub(crate) copies: CopyDeparture,
}

impl DrainLoop {
    /// Follows the requests until the agent stops.
    pub(crate) async fn run(self, stop: CancellationToken) {
        let mut states = self.requests.subscribe();
        loop {
            let state = states.borrow_and_update().clone();
            let order = state.first_order();
            if state.shutdown.is_none() {
                self.copies.cancel();
            }
            if order.is_none() && self.orders.send_if_modified(|order| order.take().is_some()) {
                tracing::info!("the drain is over: starting the pods again");
            }
            tokio::select! {
                biased;
                () = stop.cancelled() => return,
                _ = states.changed() => {}
                outcome = self.drain(state.shutdown), if order.is_some() && state.outcome.is_none() => {
                    match &outcome {
                        Ok(()) => tracing::info!("drained the node"),
                        Err(error) => tracing::warn!(error, "failed to drain the node"),
                    }
                    self.requests.finish(&state, outcome);
                }
            }
        }
    }

    async fn drain(&self, window: Option<ShutdownWindow>) -> Result<(), String> {
        tracing::info!(time_limit = ?window.map(|window| window.length), "draining the node");
        // After a timeout, the pods stop without their workers.
        let _ =
            timeout(MASTER_TIMEOUT, async { tokio::join!(self.pods.synced(), self.services.synced()) }).await;
        for stage in DrainStage::ALL {
            self.stop_stage(DrainOrder { stage, window }).await.map_err(|error| error.to_string())?;
        }
        let left = self.wait_for_exits(DrainStage::NodeCritical, EXIT_TIMEOUT).await;
        let left = left.map_err(|error| error.to_string())?;
        // After a timeout, the workers keep trying.
        let _ = timeout(MASTER_TIMEOUT, self.wait_for_statuses()).await;
        self.copies.depart(window.map(|window| self.time_until_end(window, DrainStage::NodeCritical))).await;
        let Some(Sandbox { namespace, name, .. }) = left.first() else { return Ok(()) };
        Err(format!(
            "pod {namespace}/{name} still runs after SIGKILL: check the host for a disk or mount that hangs"
        ))
    }

    /// Stops the pods of a stage, and kills those that are left at its end.
    async fn stop_stage(&self, order: DrainOrder) -> Result<(), RuntimeError> {
        self.orders.send_replace(Some(order));
        let running = self.running_pods(order.stage).await?;
        // Until the agent has its lists, no worker stops a pod.
        if !(self.pods.is_synced() && self.services.is_synced()) {
            self.signal(&running, libc::SIGTERM).await;
        }
        let grace = running.iter().map(|sandbox| self.grace_period(sandbox)).max().unwrap_or_default();
        let time_left = order.window.map_or(Duration::MAX, |window| self.time_until_end(window, order.stage));
        let left =
            self.wait_for_exits(order.stage, grace.saturating_add(EXIT_TIMEOUT).min(time_left)).await?;
        self.signal(&left, libc::SIGKILL).await;
        Ok(())
    }

    fn time_until_end(&self, window: ShutdownWindow, stage: DrainStage) -> Duration {
        self.clock.now().duration_until(window.stage_end(stage)).try_into().unwrap_or_default()
    }

    /// Returns the pods that still run after `limit`.
    async fn wait_for_exits(&self, stage: DrainStage, limit: Duration) -> Result<Vec<Sandbox>, RuntimeError> {
        let start = tokio::time::Instant::now();
        loop {
            let running = self.running_pods(stage).await?;
            if running.is_empty() || start.elapsed() >= limit {
                return Ok(running);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until the API has the exit of every container.
    async fn wait_for_statuses(&self) {
        while self.pods.list().iter().any(|pod| pod::all_container_statuses(pod).any(is_reported_running)) {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// The running pods of this stage and of earlier ones.
    async fn running_pods(&self, stage: DrainStage) -> Result<Vec<Sandbox>, RuntimeError> {
        let mut sandboxes = self.runtime.list().await?;
        sandboxes.retain(|sandbox| has_running_containers(sandbox) && self.stage(sandbox) <= stage);
        Ok(sandboxes)
    }

    async fn signal(&self, sandboxes: &[Sandbox], signal: i32) {
        let runs =
            sandboxes.iter().flat_map(|sandbox| sandbox.containers.iter().map(move |run| (sandbox, run)));
        let calls = runs.filter(|(_, run)| is_running(run)).map(|(sandbox, run)| async move {
            if let Err(error) = self.runtime.signal_container(&sandbox.pod_uid, &run.id, signal).await {
                tracing::warn!(%error, pod = sandbox.name, signal, "failed to signal a container");
            }
        });
        futures::future::join_all(calls).await;
    }

    fn stage(&self, sandbox: &Sandbox) -> DrainStage {
        match self.find_pod(sandbox) {
            Some(pod) => drain_stage(&pod),
            None if sandbox.namespace == "kube-system" => DrainStage::ClusterCritical,
            None => DrainStage::Ordinary,
        }
    }

    fn grace_period(&self, sandbox: &Sandbox) -> Duration {
        let pod = self.find_pod(sandbox).unwrap_or_default();
        Duration::from_secs(deletion_grace_seconds(&pod).max(0).unsigned_abs())
    }

    /// The pod of a sandbox, or the mirror of a static pod.
    fn find_pod(&self, sandbox: &Sandbox) -> Option<Arc<Object>> {
        let pod = self.pods.get(&sandbox.namespace, &sandbox.name);
        pod.filter(|pod| mirrored_uid(pod).unwrap_or(pod.uid()) == sandbox.pod_uid)
    }
}
