//! Keeps the node's promise: once the lease has run out, the pods under it stop, or the watchdog starves.
//! Nothing here waits for a master.

use std::io;

use futures::future::join_all;
use jiff::Timestamp;
use tokio::time::timeout;
use xebec_apimachinery::object::Object;

use super::SelfFencing;
use super::lease_client::permit_for;
use super::lease_record::{FenceStep, LeaseRecord};
use super::watchdog::WatchdogDevice;
use crate::clock::Clock;
use crate::config::fencing::FencingConfig;
use crate::container_run::has_running_containers;
use crate::error::AgentError;
use crate::node::start_permit::StartPermit;

pub(super) struct PodGuard<'a> {
    node: &'a SelfFencing,
    clock: &'a Clock,
    record: LeaseRecord,
    /// Opening the device feeds it, so it is opened only when it may be fed. Otherwise an agent that restarts
    /// again and again would keep the host alive.
    watchdog: Option<WatchdogDevice>,
}

impl<'a> PodGuard<'a> {
    pub(super) fn new(node: &'a SelfFencing, clock: &'a Clock, record: LeaseRecord) -> Self {
        Self { node, clock, record, watchdog: None }
    }

    pub(super) fn config(&self) -> &FencingConfig {
        &self.record.config
    }

    /// Stops the pods or feeds the watchdog, as the lease demands.
    pub(super) async fn enforce(&mut self) -> Result<(), AgentError> {
        let step = self.record.plan_step(self.clock.now());
        match step {
            FenceStep::RunPods => {}
            FenceStep::AwaitLease => drop(self.node.permits.send_replace(StartPermit::NONE)),
            FenceStep::StopPods => {
                tracing::warn!("the node's lease has run out: killing the pods of StatefulSets");
                if !self.stop_pods().await {
                    return Ok(());
                }
            }
        }
        debug_assert!(
            step == FenceStep::RunPods || self.record.pods.is_empty(),
            "the watchdog would be fed while pods run without a lease"
        );
        self.feed().map_err(|source| self.watchdog_error(source))
    }

    /// Extends the lease, and lets the pods of a current list start. Returns whether the lease is in force:
    /// only then may the node announce it.
    pub(super) async fn renew(
        &mut self,
        sent_at: Timestamp,
        pods: Option<&[Object]>,
    ) -> Result<bool, AgentError> {
        // The lease may have run out meanwhile, and its pods may have been replaced.
        self.enforce().await?;
        self.record.renew(sent_at);
        if self.record.plan_step(self.clock.now()) != FenceStep::RunPods {
            return Ok(false);
        }
        self.enforce().await?;
        if let Some(pods) = pods {
            self.record.pods = pods.iter().map(|pod| pod.uid().to_owned()).collect();
        }
        let is_saved = self.save();
        if is_saved && let Some(pods) = pods {
            self.node.permits.send_replace(permit_for(pods));
        }
        Ok(is_saved)
    }

    /// Whether a pod under the lease has a running container.
    pub(super) async fn has_running_pods(&self) -> bool {
        let Ok(sandboxes) = self.node.runtime.list().await else { return true };
        sandboxes.iter().any(|it| self.record.pods.contains(&it.pod_uid) && has_running_containers(it))
    }

    /// Kills the pods and unmounts their volumes, which may hold unwritten data. Returns whether all are gone.
    pub(super) async fn stop_pods(&mut self) -> bool {
        // A start that is under way needs the sandbox, so it fails.
        self.node.permits.send_replace(StartPermit::NONE);
        // A pod without such volumes may be the CSI plugin that has to unmount them, so it goes last.
        let (users, others): (Vec<_>, Vec<_>) =
            self.record.pods.iter().cloned().partition(|uid| self.node.volumes.must_release(uid));
        for uids in [users, others] {
            let are_gone = join_all(uids.iter().map(|uid| self.stop_pod(uid))).await;
            for (uid, _) in uids.iter().zip(&are_gone).filter(|(_, is_gone)| **is_gone) {
                self.record.pods.remove(uid);
            }
            if are_gone.contains(&false) {
                break;
            }
        }
        self.save();
        self.record.pods.is_empty()
    }

    /// Gives up in time for a renewal, which may still spare the host.
    async fn stop_pod(&self, uid: &str) -> bool {
        let stopped = timeout(self.config().lease_length() / 3, self.node.stop_pod(uid)).await;
        let log = |error: &_| tracing::error!(uid, %error, "failed to stop a pod of a StatefulSet");
        stopped.unwrap_or_else(|elapsed| Err(std::io::Error::from(elapsed).into())).inspect_err(log).is_ok()
    }

    pub(super) fn disarm(mut self) -> Result<(), AgentError> {
        let watchdog = self.take_watchdog();
        watchdog.and_then(WatchdogDevice::disarm).map_err(|source| self.watchdog_error(source))
    }

    fn feed(&mut self) -> io::Result<()> {
        let watchdog = self.take_watchdog()?;
        self.watchdog.insert(watchdog).feed()
    }

    fn take_watchdog(&mut self) -> io::Result<WatchdogDevice> {
        self.watchdog.take().map_or_else(|| WatchdogDevice::arm(&self.record.config), Ok)
    }

    fn save(&self) -> bool {
        let path = &self.node.record_path;
        let log = |error: &io::Error| tracing::error!(%error, ?path, "failed to save the node's lease");
        self.record.save(path).inspect_err(log).is_ok()
    }

    fn watchdog_error(&self, source: io::Error) -> AgentError {
        AgentError::Watchdog { path: self.record.config.watchdog.clone(), source }
    }
}
