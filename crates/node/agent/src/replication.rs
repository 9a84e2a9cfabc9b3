//! Runs this node's copies of replicated volumes. DRBD moves the data, so that goes on without the agent.
//!
//! ```text
//!   PersistentVolumes ──┐                                        ┌─► commits to the masters
//!                       ├─► one driver for each copy: decide ────┤
//!   DRBD's events ──────┘                                        └─► commands: node_copy
//! ```
//!
//! The crate `xebec-replication` decides. A host without DRBD has no watch for copies, and one without a copy has
//! neither the module nor a process.

mod backing_disk;
mod copy_folder;
pub(crate) mod departure;
mod drbd;
mod driver;
pub(crate) mod host_support;
mod links;
mod marked_blocks;
mod node_copy;
mod observed_copy;
mod pacing;

use std::collections::{BTreeSet, HashMap};
use std::fs::File;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use nix::unistd::syncfs;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{Mutex, Notify, watch};
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{sleep, timeout};
use xebec_client::{Cache, CacheSelection, Change, Client};
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_runtime::{NodeNetwork, Runtime};
use xebec_volume_records::replicated::{ReplicationSupport, copy_selector};

use self::drbd::DrbdEvents;
use self::driver::CopyDriver;
use crate::data_dir::DataDir;
use crate::replicated_devices::ReplicatedDevices;
use crate::volume_folders::VolumeFolders;

/// After this time, a driver that has panicked is replaced.
const RESTART_DELAY: Duration = Duration::from_secs(5);
/// A device may begin to stall during a flush.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(30);

/// What the drivers of a node share.
pub(crate) struct ReplicationContext {
    pub(crate) node_name: String,
    pub(crate) client: Client,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) folders: Arc<VolumeFolders>,
    pub(crate) devices: ReplicatedDevices,
    pub(crate) nodes: Arc<Cache>,
    /// What the host's routes and firewall have been set to last.
    pub(crate) network: watch::Receiver<Option<NodeNetwork>>,
    /// See [`departure`].
    pub(crate) is_leaving: watch::Receiver<bool>,
    /// Held while a new copy takes a number.
    pub(crate) numbering: Mutex<()>,
}

impl ReplicationContext {
    /// Runs until the agent stops.
    pub(crate) async fn run(self) {
        // The node's reporter looks for DRBD's programs, and writes what it finds into the Node.
        let mut reports = self.folders.own_node.changes();
        while host_support::find() == ReplicationSupport::NoTools && self.devices.list().is_empty() {
            if reports.recv().await.is_err_and(|error| error == RecvError::Closed) {
                return;
            }
        }
        drop(reports);
        let label_selector = copy_selector(&self.node_name);
        let selection = CacheSelection { label_selector, ..CacheSelection::all(VOLUMES) };
        let (volumes, _) = Cache::start(self.client.clone(), selection);
        if volumes.synced().await {
            Arc::new(self).supervise(volumes).await;
        }
    }

    /// Keeps a driver for each volume and each device, and wakes it when either changes.
    async fn supervise(self: Arc<Self>, volumes: Arc<Cache>) {
        let mut changes = volumes.changes();
        let mut events = DrbdEvents::default();
        let mut devices = self.devices.subscribe();
        let mut is_leaving = self.is_leaving.clone();
        let mut drivers = JoinSet::new();
        let mut wakers = HashMap::<String, Arc<Notify>>::new();
        loop {
            let listed = volumes.list();
            let mut names = BTreeSet::from_iter(listed.iter().map(|volume| volume.name().to_owned()));
            names.extend(devices.borrow_and_update().keys().cloned());
            self.folders
                .replicated_volumes
                .send_if_modified(|known| std::mem::replace(known, listed) != *known);
            // A driver that has ended has dropped its half.
            wakers.retain(|_, waker| Arc::strong_count(waker) > 1);
            for name in names {
                wakers.entry(name.clone()).or_insert_with(|| {
                    let waker = Arc::<Notify>::default();
                    drivers.spawn(Box::pin(
                        CopyDriver::new(self.clone(), volumes.clone(), name).run(waker.clone()),
                    ));
                    waker
                });
            }
            let has_devices = devices.borrow().values().any(|device| device.is_attached);
            let changed = tokio::select! {
                change = changes.recv() => change.ok().map(|(Change::Applied(it) | Change::Deleted(it))| it.name().to_owned()),
                resource = events.next(has_devices) => resource,
                _ = devices.changed() => continue,
                Ok(()) = is_leaving.changed() => None,
                Some(ended) = drivers.join_next() => {
                    if let Err(error) = ended {
                        tracing::error!(%error, "the driver of a replicated volume has failed; starting it again");
                        sleep(RESTART_DELAY).await;
                    }
                    None
                }
            };
            let concerned = wakers.iter().filter(|(name, _)| changed.as_ref().is_none_or(|it| it == *name));
            concerned.for_each(|(_, waker)| waker.notify_one());
        }
    }
}

/// For a node without its agent. A pod that writes to a stalled device cannot end, and an unmount hangs there.
///
/// `kill_pods` runs first, because the end of a stall confirms the pods' writes.
pub(crate) async fn end_stalls(
    data_dir: &DataDir,
    kill_pods: impl FnOnce() -> io::Result<()>,
) -> io::Result<()> {
    let devices = ReplicatedDevices::load(&data_dir.local_path_root());
    if devices.list().is_empty() {
        return Ok(());
    }
    kill_pods()?;
    for device in devices.list() {
        // The peer is to get what the pods have written.
        if !node_copy::is_stalled(&device)?
            && let Ok(mount_point) = File::open(data_dir.kubelet_dir().local_disk(&device.identity.volume))
        {
            let flushed = timeout(FLUSH_TIMEOUT, spawn_blocking(move || syncfs(&mount_point))).await;
            tracing::debug!(volume = device.identity.volume, ?flushed, "flushed a replicated volume");
        }
        node_copy::end_stall(&devices, &device).await?;
    }
    Ok(())
}

/// Removes the devices of a node whose pods are gone. For the other copies, that is like a power failure.
pub(crate) async fn remove_devices(data_dir: &DataDir) -> io::Result<()> {
    let devices = ReplicatedDevices::load(&data_dir.local_path_root());
    for device in devices.list() {
        node_copy::remove_device(&device).await?;
        devices.remove(&device.identity.volume)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
