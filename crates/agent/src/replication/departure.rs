//! The end of a [drain](crate::drain): the pods have stopped, and this node's copies let go of their volumes.
//!
//! The leader names the other copy as soon as it is current. So the node waits for that while it is the source of a resync.
//! It cannot wait for a peer that is away.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use xebec_api::object::Object;
use xebec_replication::{CopyStanding, ReplicatedVolume};

use crate::replicated_devices::{DeviceTable, ReplicatedDevices};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The leader leaves a volume here if its pod could not start on the other node, and does not say so.
const HANDOVER_PATIENCE: Duration = Duration::from_secs(3);
/// How much of a shutdown's time is left for removing the devices.
const REMOVAL_TIME: Duration = Duration::from_secs(5);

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
        let patience = time_left.map_or(Duration::MAX, |time| time.saturating_sub(REMOVAL_TIME));
        // The next lines name what is left after a timeout.
        let _ = timeout(patience, self.wait_for_handovers()).await;
        for (volume, stored) in self.list_primaries() {
            let peer_state = stored.state(stored.record.primary().peer()).to_string();
            tracing::warn!(
                volume,
                peer = stored.peer().node,
                peer_state,
                "a replicated volume stays on this node"
            );
        }
        if time_left.is_none() {
            return;
        }
        self.is_leaving.send_replace(true);
        if timeout(REMOVAL_TIME, self.devices.subscribe().wait_for(DeviceTable::is_empty)).await.is_err() {
            tracing::warn!("the device of a replicated volume is left, and may delay the shutdown");
        }
    }

    pub(crate) fn cancel(&self) {
        self.is_leaving.send_if_modified(std::mem::take);
    }

    async fn wait_for_handovers(&self) {
        let mut give_up_at = Instant::now() + HANDOVER_PATIENCE;
        loop {
            let mut can_hand_over = false;
            for (_, ReplicatedVolume { record, .. }) in self.list_primaries() {
                match record.standing(record.primary().peer()) {
                    _ if !record.is_current(record.primary()) => continue,
                    CopyStanding::Out | CopyStanding::Alone => continue,
                    // A primary that is alone has lost that peer again, or does not reach it.
                    CopyStanding::Joined | CopyStanding::Synced if !record.is_primary_alone() => {
                        give_up_at = Instant::now() + HANDOVER_PATIENCE;
                    }
                    _ => {}
                }
                can_hand_over = true;
            }
            if !can_hand_over || Instant::now() >= give_up_at {
                return;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    fn list_primaries(&self) -> Vec<(String, ReplicatedVolume)> {
        let volumes = self.volumes.borrow();
        let stored =
            volumes.iter().filter_map(|it| Some((it.name().to_owned(), ReplicatedVolume::from_volume(it)?)));
        stored.filter(|(_, stored)| stored.primary().node == self.node_name).collect()
    }
}
