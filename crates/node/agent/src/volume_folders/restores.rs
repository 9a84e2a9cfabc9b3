//! Puts the copy of a backup in the place of a volume's folder, and keeps what it replaces.
//!
//! The kept folder is named after the order. So an order that is carried out again finds that it is done.

use std::io;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use tokio::time::{sleep, timeout};
use xebec_apimachinery::object::Object;
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_volume_records::replicated::is_replicated;
use xebec_volume_records::replication::ReplicatedVolume;
use xebec_volume_records::volume_restore::RestoreOrder;

use super::VolumeFolders;
use super::plan::{FolderInventory, LocalVolume};
use super::store::{DisplacedFolder, FolderOwner, VolumeFolder, is_mount_point, is_volume_name};
use crate::pod::volumes::VolumeError;

/// All other work on the folders waits meanwhile.
const PERMISSION_TIMEOUT: Duration = Duration::from_secs(15);
const COPY_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// A volume that asks for a certain restore, and this node's folders.
struct OrderedRestore {
    volume: Object,
    order: RestoreOrder,
    local: LocalVolume,
    inventory: FolderInventory,
    replaced_name: String,
}

impl OrderedRestore {
    fn find_replaced(&self) -> Option<&VolumeFolder> {
        self.inventory.folders.iter().find(|folder| folder.volume == self.replaced_name)
    }

    fn is_done(&self) -> bool {
        self.inventory.find_in_place(self.volume.name()).is_some() && self.find_replaced().is_some()
    }
}

impl VolumeFolders {
    pub(crate) async fn has_data(&self, name: &str) -> Result<bool, VolumeError> {
        let volume = self.client.get(VOLUMES, "", name).await?;
        // A node with another data folder gets the volume anew.
        let Some(local) = self.read_volume(&volume) else { return Ok(false) };
        self.pod_volumes.check_disks(&volume)?;
        let _turn = self.turn.lock().await;
        Ok(self.take_inventory(vec![local.clone()]).await?.has_data(&local))
    }

    /// Waits for a replacement that is under way, and takes back one that was interrupted.
    pub(crate) async fn is_restored(&self, name: &str, order_id: &str) -> Result<bool, VolumeError> {
        let _turn = self.turn.lock().await;
        let restore = match self.read_order(name, order_id).await {
            Err(VolumeError::ForeignFolder(_)) => return Ok(false),
            read => read?,
        };
        if restore.is_done() {
            return Ok(true);
        }
        if let Some(replaced) = restore.find_replaced().cloned() {
            tracing::info!(volume = name, order_id, "taking an interrupted restore back");
            self.on_disk(move |store| store.rename(&replaced, &restore.local.folder())).await?;
        }
        Ok(false)
    }

    /// Returns the volume, or `None` if the copy is in place already.
    pub(crate) async fn prepare_restore(
        &self,
        name: &str,
        order_id: &str,
    ) -> Result<Option<Object>, VolumeError> {
        let restore = self.read_order(name, order_id).await?;
        if restore.is_done() {
            return Ok(None);
        }
        let OrderedRestore { volume, inventory, .. } = restore;
        let Some(in_place) = inventory.find_in_place(name) else { return Ok(Some(volume)) };
        let path = self.store.path(in_place);
        if path.is_symlink() || is_mount_point(&path)? {
            return Err(VolumeError::Irreplaceable(path));
        }
        Ok(Some(volume))
    }

    /// Waits until no pod has the volume, which must be closed.
    pub(crate) async fn wait_for_closed(&self, name: &str, order_id: &str) -> Result<(), VolumeError> {
        let mut closed = self.read_closed_order(name, order_id).await?;
        // After a loss of power, a pod that waits for the restore still has the record of its earlier mount.
        if !is_replicated(&closed.volume) && closed.inventory.find_in_place(name).is_some() {
            return self.pod_volumes.wait_until_unused(&closed.volume).await;
        }
        while self.is_still_used(&closed) {
            sleep(COPY_POLL_INTERVAL).await;
            closed = self.read_closed_order(name, order_id).await?;
        }
        Ok(())
    }

    /// The driver of a replicated volume parts from the peer after the last pod, and then removes its device.
    fn is_still_used(&self, restore: &OrderedRestore) -> bool {
        let name = restore.volume.name();
        match ReplicatedVolume::from_volume(&restore.volume) {
            Some(stored) => {
                !stored.is_alone_on(&self.node_name)
                    || self.pod_volumes.replicated_devices().get(name).is_some()
            }
            None => restore
                .inventory
                .find_in_place(name)
                .is_some_and(|folder| restore.inventory.is_in_use(folder)),
        }
    }

    /// `permission` is awaited in this turn at the folders, so that [`Self::is_restored`] never misses a replacement
    /// that was permitted.
    pub(crate) async fn adopt_restored(
        &self,
        name: &str,
        order_id: &str,
        copy: &Path,
        permission: impl Future<Output = anyhow::Result<()>>,
    ) -> anyhow::Result<()> {
        let _turn = self.turn.lock().await;
        let restore = self.read_closed_order(name, order_id).await?;
        let earlier = restore.inventory.find_in_place(name).cloned();
        if self.is_still_used(&restore) {
            return Err(VolumeError::InUse(name.to_owned()).into());
        }
        timeout(PERMISSION_TIMEOUT, permission).await.context("the leader does not answer")??;
        if restore.is_done() {
            return Ok(());
        }
        let OrderedRestore { local, replaced_name, .. } = restore;
        tracing::info!(volume = name, order_id, "putting the copy of a backup in place");
        let owner =
            FolderOwner { is_replaced: true, deleted_at: Some(self.clock.now()), ..local.owner.clone() };
        let replaced = VolumeFolder { volume: replaced_name, is_kept: true, owner: Some(owner) };
        let copy = copy.to_owned();
        let displaced = earlier.map(|from| DisplacedFolder { from, to: replaced });
        Ok(self.on_disk(move |store| store.swap_in(&copy, &local.folder(), displaced.as_ref())).await?)
    }

    async fn read_closed_order(&self, name: &str, order_id: &str) -> Result<OrderedRestore, VolumeError> {
        let restore = self.read_order(name, order_id).await?;
        if restore.order.closes_volume() {
            Ok(restore)
        } else {
            Err(VolumeError::OutdatedRestore(name.to_owned()))
        }
    }

    async fn read_order(&self, name: &str, order_id: &str) -> Result<OrderedRestore, VolumeError> {
        let volume = self.client.get(VOLUMES, "", name).await?;
        let order = RestoreOrder::find_active(&volume).filter(|order| order.id == order_id);
        let order = order.ok_or_else(|| VolumeError::OutdatedRestore(name.to_owned()))?;
        let local = self.read_volume(&volume).filter(|local| !local.is_secondary);
        let local = local.ok_or_else(|| VolumeError::ForeignFolder(name.to_owned()))?;
        self.pod_volumes.check_disks(&volume)?;
        let replaced_name = local.replaced_name.clone().expect("the volume has an order");
        if !is_volume_name(&replaced_name) {
            return Err(io::Error::other(format!("{replaced_name:?} is no name for a folder")).into());
        }
        let inventory = self.take_inventory(vec![local.clone()]).await?;
        Ok(OrderedRestore { volume, order, local, inventory, replaced_name })
    }
}
