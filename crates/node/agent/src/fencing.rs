//! A node that fences itself promises the leader that the pods of StatefulSets are gone some time after it
//! last renewed its lease. The agent kills them, and a watchdog resets the host if the agent cannot.
//!
//! ```text
//!   read of the Node ─► lease ─► pod guard ─┬─► start permit ─► pod workers
//!                                           └─► watchdog
//! ```
//!
//! The promise is announced only while the watchdog runs. The watchdog stops only when no such pod is left, or
//! when a master has stored the withdrawal of the promise.

mod lease_client;
mod lease_record;
mod pod_guard;
mod watchdog;

use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use xebec_client::{Cache, Client};
use xebec_runtime::Runtime;

use self::lease_client::{LeaseClient, LeaseRenewal, permit_for};
use self::lease_record::LeaseRecord;
use self::pod_guard::PodGuard;
use self::watchdog::WatchdogDevice;
use crate::clock::Clock;
use crate::config::AgentConfig;
use crate::config::fencing::FencingConfig;
use crate::data_dir::DataDir;
use crate::error::AgentError;
use crate::node::start_permit::StartPermit;
use crate::pod::volumes::{VolumeError, VolumeStore};

const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// How long an agent that stops waits for its pods' volumes, and for a master.
const STOP_STEP_TIMEOUT: Duration = Duration::from_secs(2);

/// Fences this node, if its configuration asks for that.
#[derive(Clone)]
pub(crate) struct SelfFencing {
    config: Option<FencingConfig>,
    record_path: PathBuf,
    api: LeaseClient,
    runtime: Arc<dyn Runtime>,
    volumes: Arc<VolumeStore>,
    permits: watch::Sender<StartPermit>,
}

impl SelfFencing {
    pub(crate) fn new(
        config: &AgentConfig,
        client: Client,
        pods: Arc<Cache>,
        runtime: Arc<dyn Runtime>,
        volumes: Arc<VolumeStore>,
    ) -> Self {
        let record_path = DataDir::new(&config.data_dir).lease_record();
        let needs_lease = config.fencing.is_some() || record_path.exists();
        let permits = watch::Sender::new(if needs_lease { StartPermit::NONE } else { StartPermit::All });
        let api = LeaseClient { node_name: config.name.clone(), client, pods };
        Self { config: config.fencing.clone(), record_path, api, runtime, volumes, permits }
    }

    pub(crate) fn permits(&self) -> watch::Receiver<StartPermit> {
        self.permits.subscribe()
    }

    /// Runs until the agent stops, or until it is clear that the node does not fence itself. `clock` must
    /// count from the boot of the host.
    pub(crate) async fn run(self, clock: Clock, stop: CancellationToken) -> Result<(), AgentError> {
        let prepared = stop.run_until_cancelled(self.prepare(&clock)).await;
        let Some(mut guard) = prepared.transpose()?.flatten() else { return Ok(()) };
        let mut is_announced = false;
        let holding = Box::pin(self.hold_lease(&mut guard, &clock, &mut is_announced));
        stop.run_until_cancelled(holding).await.transpose()?;
        self.leave(guard, is_announced).await
    }

    /// Takes over the promise of the agent before this one, or ends it and prepares the configured one.
    async fn prepare<'a>(&'a self, clock: &'a Clock) -> Result<Option<PodGuard<'a>>, AgentError> {
        match LeaseRecord::load(&self.record_path) {
            Some(record) if Some(&record.config) == self.config.as_ref() => {
                return Ok(Some(PodGuard::new(self, clock, record)));
            }
            _ if self.record_path.exists() => self.end_earlier_promise(clock).await,
            _ => {}
        }
        let Some(config) = self.config.clone() else {
            self.permits.send_replace(StartPermit::All);
            return Ok(None);
        };
        // Nothing is promised yet, so the pods that run outlive any wait for a master.
        loop {
            let renewal = self.await_renewal(clock).await;
            let mut guard = PodGuard::new(self, clock, LeaseRecord::new(config.clone()));
            if guard.renew(renewal.sent_at, renewal.pods.as_deref()).await? {
                return Ok(Some(guard));
            }
            guard.disarm()?;
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// If the earlier watchdog runs and no master answers, it resets the host, as promised.
    async fn end_earlier_promise(&self, clock: &Clock) {
        loop {
            let is_withdrawn = self.api.announce(None).await.is_ok();
            let pods = self.await_renewal(clock).await.pods.unwrap_or_default();
            // The leader may have replaced pods that the cache still has.
            if is_withdrawn && self.api.pods.is_synced() && !self.api.has_waiting_pod(&permit_for(&pods)) {
                disarm_recorded_watchdog(&self.record_path);
                return remove_record(&self.record_path);
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    async fn await_renewal(&self, clock: &Clock) -> LeaseRenewal {
        loop {
            match self.api.renew(clock, true).await {
                Ok(renewal) => return renewal,
                Err(error) => tracing::warn!(%error, "the pods of StatefulSets wait for the node's lease"),
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Renews the lease and announces it. Returns only with an error of the watchdog.
    async fn hold_lease(
        &self,
        guard: &mut PodGuard<'_>,
        clock: &Clock,
        is_announced: &mut bool,
    ) -> Result<(), AgentError> {
        let interval = guard.config().interval();
        let delay = Some(guard.config().fence_delay());
        let mut changes = self.api.pods.changes();
        loop {
            let must_list = self.has_waiting_pod();
            match guarded(guard, self.api.renew(clock, must_list)).await? {
                Ok(renewal) => {
                    *is_announced = renewal.announced_delay == delay;
                    if guard.renew(renewal.sent_at, renewal.pods.as_deref()).await? && !*is_announced {
                        let announced = guarded(guard, self.api.announce(delay)).await?;
                        *is_announced = announced.is_ok();
                        tracing::info!(?delay, outcome = ?announced, "announced that the node fences itself");
                    }
                }
                Err(error) => tracing::warn!(%error, "failed to renew the node's lease"),
            }
            // A new pod does not wait for the next renewal.
            let new_pod = async {
                loop {
                    let _ = changes.recv().await;
                    if self.has_waiting_pod() {
                        return;
                    }
                }
            };
            let _ = guarded(guard, timeout(interval, new_pod)).await?;
        }
    }

    fn has_waiting_pod(&self) -> bool {
        self.api.has_waiting_pod(&self.permits.borrow())
    }

    /// An agent that stops spares its host if it can. Without running pods, as after a drain, the promise
    /// holds by itself. Otherwise it is withdrawn, unless its announcement may still be under way.
    async fn leave(&self, mut guard: PodGuard<'_>, is_announced: bool) -> Result<(), AgentError> {
        if !guard.has_running_pods().await && timeout(STOP_STEP_TIMEOUT, guard.stop_pods()).await == Ok(true)
        {
            return guard.disarm();
        }
        if is_announced && matches!(timeout(STOP_STEP_TIMEOUT, self.api.announce(None)).await, Ok(Ok(()))) {
            guard.disarm()?;
            remove_record(&self.record_path);
        } else {
            tracing::error!(
                "no master knows that this agent stops: start it again, or the host will be reset"
            );
        }
        Ok(())
    }

    async fn stop_pod(&self, uid: &str) -> Result<(), VolumeError> {
        self.runtime.stop_sandbox(uid).await?;
        self.volumes.release(uid).await
    }
}

/// Waits for `work`, and enforces the lease meanwhile.
async fn guarded<T>(guard: &mut PodGuard<'_>, work: impl Future<Output = T>) -> Result<T, AgentError> {
    let mut work = pin!(work);
    loop {
        guard.enforce().await?;
        if let Ok(outcome) = timeout(guard.config().interval(), &mut work).await {
            return Ok(outcome);
        }
    }
}

/// Stops the watchdog that an earlier agent may have left running. Its pods must be gone, or its promise
/// withdrawn.
pub(crate) fn disarm_recorded_watchdog(record_path: &Path) {
    let Some(LeaseRecord { config, .. }) = LeaseRecord::load(record_path) else { return };
    if let Err(error) = WatchdogDevice::arm(&config).and_then(WatchdogDevice::disarm) {
        tracing::warn!(%error, device = ?config.watchdog, "failed to stop the watchdog");
    }
}

/// A record that stays only makes the next agent more careful.
fn remove_record(path: &Path) {
    if let Err(error) = std::fs::remove_file(path) {
        tracing::warn!(%error, ?path, "failed to remove the record of the node's lease");
    }
}
