//! The end of a [drain](crate::drain): the pods have stopped, and this node's copies let go of their volumes.
//!
//! The leader names the other copy as soon as it is current. So the node waits for that while it is the source of a resync.
//! It cannot wait for a peer that is away.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use xebec_apimachinery::object::Object;
use xebec_volume_records::replication::{CopyStanding, ReplicatedVolume};

use super::drbd::{BlockTransfer, KernelStatus};
use crate::replicated_devices::ReplicatedDevices;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The leader leaves a volume here if its pod could not start on the other node, and does not say so.
const HANDOVER_PATIENCE: Duration = Duration::from_secs(3);
/// How much of a shutdown's time is left for the steps after the hand-over.
const LEAVING_TIME: Duration = Duration::from_secs(8);
/// This host may have the only master, which the pods need for their start on the other node.
const SUCCESSOR_TIME: Duration = Duration::from_secs(3);

pub(crate) struct CopyDeparture {
    pub(crate) node_name: String,
    pub(crate) volumes: watch::Receiver<Vec<Arc<Object>>>,
    pub(crate) devices: ReplicatedDevices,
    /// For [`xebec_replication::CopyFacts::is_leaving`].
    pub(crate) is_leaving: watch::Sender<bool>,
}

impl CopyDeparture {
    /// `time_left` is `None` if the host keeps running. Its copies then stay connected.
    pub(crate) async fn depart(&self, time_left: Option<Duration>) {
        if self.devices.list().is_empty() {
            return;
        }
        let patience = time_left.map_or(Duration::MAX, |time| time.saturating_sub(LEAVING_TIME));
        // The next lines name what is left after a timeout.
        let _ = timeout(patience, self.wait_for_handovers()).await;
        for (volume, stored) in self.list_volumes().iter().filter(|(_, stored)| self.is_primary(stored)) {
            tracing::warn!(volume, peer = stored.peer().node, "a replicated volume stays on this node");
        }
        if time_left.is_none() {
            return;
        }
        self.is_leaving.send_replace(true);
        if timeout(LEAVING_TIME, self.wait_until_left()).await.is_err() {
            let devices = self.devices.list().len();
            tracing::warn!(devices, "the host shuts down before its replicated volumes have settled");
        }
    }

    pub(crate) fn cancel(&self) {
        self.is_leaving.send_if_modified(std::mem::take);
    }

    async fn wait_for_handovers(&self) {
        let mut give_up_at = Instant::now() + HANDOVER_PATIENCE;
        let mut is_reported = false;
        while Instant::now() < give_up_at {
            let mut volumes = self.list_volumes();
            volumes.retain(|(_, stored)| {
                self.is_primary(stored)
                    && stored.record.standing(stored.record.primary().peer()) != CopyStanding::Out
            });
            if volumes.is_empty() {
                return;
            }
            if let Some((volume, _)) = volumes.iter().find(|(name, _)| self.is_filling_peer(name)) {
                give_up_at = Instant::now() + HANDOVER_PATIENCE;
                if !std::mem::replace(&mut is_reported, true) {
                    tracing::info!(
                        volume,
                        "the drain waits until the other copy of a replicated volume is current"
                    );
                }
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// The other node's primary stalls until it has committed that it is alone.
    async fn wait_until_left(&self) {
        let is_stalled = |stored: &ReplicatedVolume| {
            stored.record.standing(stored.record.primary()) == CopyStanding::Current
        };
        while !self.devices.list().is_empty()
            || self.list_volumes().iter().any(|(_, stored)| is_stalled(stored))
        {
            sleep(POLL_INTERVAL).await;
        }
        if self.list_volumes().iter().any(|(_, stored)| !self.is_primary(stored)) {
            sleep(SUCCESSOR_TIME).await;
        }
    }

    fn is_primary(&self, stored: &ReplicatedVolume) -> bool {
        stored.primary().node == self.node_name
    }

    /// The kernel is asked, because the record stands still without a master.
    fn is_filling_peer(&self, volume: &str) -> bool {
        let kernel = self
            .devices
            .get(volume)
            .and_then(|device| KernelStatus::read_device(device.identity.number).ok()?);
        kernel.is_some_and(|kernel| kernel.transfer == Some(BlockTransfer::ResyncIntoPeer))
    }

    fn list_volumes(&self) -> Vec<(String, ReplicatedVolume)> {
        let volumes = self.volumes.borrow();
        volumes
            .iter()
            .filter_map(|it| Some((it.name().to_owned(), ReplicatedVolume::from_volume(it)?)))
            .collect()
    }
}
