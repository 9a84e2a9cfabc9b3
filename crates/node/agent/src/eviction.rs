//! Node-pressure eviction. A node that is short of memory, disk or process IDs reports it, admits no more
//! pods, and evicts its own pods one at a time until enough is free again. Pods that use more than their
//! requests go first.
//!
//! ```text
//!   HostMonitor ─► HostResources ─► PressureMonitor (pure) ─► NodePressure ─► node conditions, admission
//!                                           └─► shortage ─► pod usage ─► victim, rank (pure) ─► pod worker
//! ```
//!
//! The pressure is forgotten when the agent ends, as in the kubelet. A pod that exceeds its own
//! `ephemeral-storage` limit is evicted without any pressure.

mod claim_disk;
mod limit_loop;
mod monitor;
mod pod_usage;
mod rank;
mod storage_limits;
mod victim;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio_util::task::AbortOnDropHandle;
use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_messages::oversized_claim::OversizedClaim;
use xebec_model::pod::is_terminal;
use xebec_runtime::Runtime;

use self::claim_disk::ClaimDisk;
use self::limit_loop::StorageLimitLoop;
use self::monitor::{PressureMonitor, ResourceShortage};
use crate::clock::Clock;
use crate::config::eviction_signal::{EvictionSignal, StarvedResource};
use crate::config::eviction_thresholds::EvictionConfig;
use crate::container_run::has_running_containers;
use crate::data_dir::DataDir;
use crate::node::host_resources::HostMonitor;
use crate::node::pressure::NodePressure;
use crate::pod::model::{EvictionCause, EvictionVictim};
use crate::volume_folders::VolumeFolders;

/// How often the node is checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// How long an evicted pod may take to end, after its grace period, before another one is chosen.
const EVICTION_TIMEOUT: Duration = Duration::from_secs(30);
/// How often an evicted pod is checked.
const EXIT_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How long a check waits for the removal of kept folders. A longer one goes on beside the next checks.
const REMOVAL_PATIENCE: Duration = Duration::from_secs(2);

/// Why the wait for an evicted pod is over.
enum EvictionProgress {
    Ended,
    /// A hard threshold was crossed during a graceful stop.
    HardShortage,
    TimedOut,
}

/// Monitors the node's resources and chooses the pods to evict.
pub(crate) struct EvictionLoop {
    host: HostMonitor,
    runtime: Arc<dyn Runtime>,
    data_dir: DataDir,
    clock: Clock,
    /// The pods that are bound to this node.
    pods: Arc<Cache>,
    folders: Arc<VolumeFolders>,
    /// Runs while the folders of deleted claims are being removed.
    removal: Option<AbortOnDropHandle<()>>,
    monitor: PressureMonitor,
    /// The longest grace period after a soft threshold.
    max_grace_seconds: i64,
    pressure: watch::Sender<NodePressure>,
    /// Set while the disk of the data folder is short.
    oversized: watch::Sender<Option<OversizedClaim>>,
    /// Evicted pods that have ended, until the API shows it.
    ended: BTreeSet<String>,
}

impl EvictionLoop {
    /// Measures the node once, so that its pressure is known before the first pod is admitted.
    pub(crate) fn new(
        config: &EvictionConfig,
        host: HostMonitor,
        runtime: Arc<dyn Runtime>,
        data_dir: DataDir,
        clock: Clock,
        pods: Arc<Cache>,
        folders: Arc<VolumeFolders>,
    ) -> Self {
        let initial = PressureMonitor::new(config).observe(&host.measure(), clock.now());
        let pressure = watch::Sender::new(initial.pressure);
        let monitor = PressureMonitor::new(config);
        let max_grace_seconds = config.max_pod_grace_seconds();
        let ended = BTreeSet::new();
        Self {
            host,
            runtime,
            data_dir,
            clock,
            pods,
            folders,
            removal: None,
            monitor,
            max_grace_seconds,
            pressure,
            oversized: watch::Sender::default(),
            ended,
        }
    }

    /// Subscribes to the node's pressure.
    pub(crate) fn pressure(&self) -> watch::Receiver<NodePressure> {
        self.pressure.subscribe()
    }

    pub(crate) fn oversized_claim(&self) -> watch::Receiver<Option<OversizedClaim>> {
        self.oversized.subscribe()
    }

    /// Monitors the node, and sends the pods to evict to `victims`, one at a time.
    pub(crate) async fn run(mut self, victims: mpsc::Sender<EvictionVictim>) {
        let limits = StorageLimitLoop {
            runtime: self.runtime.clone(),
            data_dir: self.data_dir.clone(),
            pods: self.pods.clone(),
        };
        let relieve_pressure = async {
            loop {
                self.evict_on_shortage(&victims).await;
                tokio::time::sleep(CHECK_INTERVAL).await;
            }
        };
        tokio::select! {
            () = relieve_pressure => {}
            () = limits.run(&victims) => {}
        }
    }

    /// Checks the node once, and evicts at most one pod.
    async fn evict_on_shortage(&mut self, victims: &mpsc::Sender<EvictionVictim>) {
        let shortages = self.remaining_shortages().await;
        let oversized = if shortages.iter().any(|shortage| shortage.signal == EvictionSignal::NodeFs) {
            self.folders.find_oversized(self.data_dir.root()).await
        } else {
            None
        };
        self.oversized.send_if_modified(|known| std::mem::replace(known, oversized.clone()) != oversized);
        // A disk that no eviction relieves must not hide another shortage.
        for shortage in shortages {
            if let Some(victim) = self.find_victim(&shortage, oversized.as_ref()).await {
                tracing::warn!(pod = victim.name, reason = victim.message, "evicting pod");
                return self.evict(victim, victims).await;
            }
            tracing::warn!(?shortage, ?oversized, "node is low on resources, but no eviction would help");
        }
    }

    async fn find_victim(
        &mut self,
        shortage: &ResourceShortage,
        oversized: Option<&OversizedClaim>,
    ) -> Option<EvictionVictim> {
        let resource = shortage.signal.resource();
        let pods = self.running_pods().await;
        let usage = pod_usage::measure_pods(&*self.runtime, &self.data_dir, resource, &pods).await;
        let usage = usage.unwrap_or_else(|error| {
            tracing::error!(%error, "failed to measure pod resource usage");
            Default::default()
        });
        let candidates =
            pods.iter().map(|pod| victim::eviction_candidate(pod, resource, usage.get(pod.uid())));
        let candidates = candidates.filter(|pod| victim::frees_room(shortage, oversized, pod));
        victim::choose_victim(shortage, candidates.collect(), self.max_grace_seconds)
    }

    /// Has a pod stopped and waits for it. A hard threshold cuts its grace period short: the pod still holds
    /// what is missing, so evicting another one would not help.
    async fn evict(&mut self, mut victim: EvictionVictim, victims: &mpsc::Sender<EvictionVictim>) {
        while victims.send(victim.clone()).await.is_ok() {
            match self.wait_until_ended(&victim.uid, victim.cause).await {
                EvictionProgress::Ended => {
                    self.ended.insert(victim.uid);
                    return;
                }
                EvictionProgress::HardShortage => victim.cause = EvictionCause::HardThreshold,
                EvictionProgress::TimedOut => return,
            }
        }
    }

    /// The shortages that are left after the folders of deleted claims and unused images are removed.
    async fn remaining_shortages(&mut self) -> Vec<ResourceShortage> {
        // Before the pressure is reported, which would keep new pods away for minutes.
        self.remove_kept_folders().await;
        let mut shortages = self.update_pressure();
        if self.removal.is_some() {
            shortages.retain(|shortage| !is_of_disk(shortage));
        }
        if !shortages.first().is_some_and(is_of_disk) {
            return shortages;
        }
        match self.runtime.reclaim_images().await {
            Ok(true) => self.update_pressure(),
            Ok(false) => shortages,
            Err(error) => {
                tracing::warn!(%error, "failed to remove unused images");
                shortages
            }
        }
    }

    /// Their data cannot be made again, so they go after unused images, and after the pods that fill the disk.
    async fn may_remove_kept_folders(&mut self, disk: &ClaimDisk) -> bool {
        let shortages =
            |disk: &ClaimDisk| disk.monitor.disk_shortages(&disk.host.measure(), disk.clock.now());
        if !disk.is_shared() || shortages(disk).is_empty() {
            return true;
        }
        if !self.folders.has_kept_folders().await.unwrap_or_default() {
            return false;
        }
        if let Err(error) = self.runtime.reclaim_images().await {
            tracing::warn!(%error, "failed to remove unused images");
        }
        for shortage in shortages(disk) {
            if self.has_filling_pod(&shortage).await {
                return false;
            }
        }
        true
    }

    /// Also if it has ended, and its volumes are still being removed.
    async fn has_filling_pod(&mut self, shortage: &ResourceShortage) -> bool {
        let resource = shortage.signal.resource();
        let running = self.running_pods().await;
        let usage = pod_usage::measure_pods(&*self.runtime, &self.data_dir, resource, &running).await;
        let mut usage = usage.unwrap_or_default();
        let pods = self.pods.list();
        let mut ended = pods.clone();
        ended.retain(|pod| is_terminal(pod) || self.ended.contains(pod.uid()));
        for pod in &ended {
            usage.insert(
                pod.uid().to_owned(),
                pod_usage::measure_volumes(&self.data_dir, pod, resource).await,
            );
        }
        let mut candidates =
            pods.iter().map(|pod| victim::eviction_candidate(pod, resource, usage.get(pod.uid())));
        candidates.any(|pod| victim::fills_disk(shortage, &pod))
    }

    /// Millions of files take minutes to remove, and a shortage of memory cannot wait for that.
    async fn remove_kept_folders(&mut self) {
        let mut removal = match self.removal.take() {
            Some(running) => running,
            None => {
                let disk = ClaimDisk {
                    folders: self.folders.clone(),
                    data_dir: self.data_dir.clone(),
                    host: self.host.clone(),
                    monitor: self.monitor.clone(),
                    clock: self.clock.clone(),
                };
                if !self.may_remove_kept_folders(&disk).await {
                    return;
                }
                AbortOnDropHandle::new(tokio::spawn(disk.make_room()))
            }
        };
        if tokio::time::timeout(REMOVAL_PATIENCE, &mut removal).await.is_err() {
            self.removal = Some(removal);
        }
    }

    /// Measures the node and updates its pressure.
    fn update_pressure(&mut self) -> Vec<ResourceShortage> {
        let report = self.monitor.observe(&self.host.measure(), self.clock.now());
        self.pressure.send_if_modified(|pressure| {
            let before = std::mem::replace(pressure, report.pressure);
            before != report.pressure
        });
        report.shortages
    }

    /// The pods that use resources of this node.
    async fn running_pods(&mut self) -> Vec<Arc<Object>> {
        let mut pods = self.pods.list();
        self.ended.retain(|uid| pods.iter().any(|pod| pod.uid() == uid));
        let sandboxes = self.runtime.list().await.unwrap_or_default();
        let has_sandbox = |uid: &str| sandboxes.iter().any(|sandbox| sandbox.pod_uid == uid && sandbox.alive);
        pods.retain(|pod| !is_terminal(pod) && has_sandbox(pod.uid()) && !self.ended.contains(pod.uid()));
        pods
    }

    /// Waits until no container of the pod runs.
    async fn wait_until_ended(&mut self, uid: &str, cause: EvictionCause) -> EvictionProgress {
        let grace = cause.grace_seconds().max(0).unsigned_abs();
        let ended = async {
            loop {
                tokio::time::sleep(EXIT_POLL_INTERVAL).await;
                if grace > 0 && self.update_pressure().iter().any(|shortage| !shortage.is_soft) {
                    return EvictionProgress::HardShortage;
                }
                if !self.runtime.sandbox(uid).is_some_and(|sandbox| has_running_containers(&sandbox)) {
                    return EvictionProgress::Ended;
                }
            }
        };
        let limit = Duration::from_secs(grace) + EVICTION_TIMEOUT;
        tokio::time::timeout(limit, ended).await.unwrap_or(EvictionProgress::TimedOut)
    }
}

fn is_of_disk(shortage: &ResourceShortage) -> bool {
    matches!(shortage.signal.resource(), StarvedResource::EphemeralStorage | StarvedResource::Inodes)
}
