//! Puts the copy of a backup in the place of a volume's folder, and keeps what it replaces.
//!
//! The kept folder is named after the order. So an order that is carried out again finds that it is done.

use std::io;
use std::path::Path;

use xebec_api::object::Object;
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_model::volume_restore::RestoreOrder;

use super::VolumeFolders;
use super::plan::{FolderInventory, LocalVolume};
use super::store::{FolderOwner, VolumeFolder, is_mount_point, is_volume_name};
use crate::pod::volumes::VolumeError;

/// A volume that asks for a certain restore, and this node's folders.
struct OrderedRestore {
    volume: Object,
    order: RestoreOrder,
    local: LocalVolume,
    inventory: FolderInventory,
    replaced_name: String,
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

    /// Returns the volume, or `None` if the copy is in place already.
    pub(crate) async fn prepare_restore(
        &self,
        name: &str,
        order_id: &str,
    ) -> Result<Option<Object>, VolumeError> {
        let OrderedRestore { volume, inventory, replaced_name, .. } = self.read_order(name, order_id).await?;
        let Some(in_place) = inventory.find_in_place(name) else { return Ok(Some(volume)) };
        if inventory.folders.iter().any(|folder| folder.volume == replaced_name) {
            return Ok(None);
        }
        let path = self.store.path(in_place);
        if path.is_symlink() || is_mount_point(&path)? {
            return Err(VolumeError::Irreplaceable(path));
        }
        Ok(Some(volume))
    }

    /// Waits until no pod has the volume, which must be closed.
    pub(crate) async fn wait_for_closed(&self, name: &str, order_id: &str) -> Result<(), VolumeError> {
        let closed = self.read_closed_order(name, order_id).await?;
        self.pod_volumes.wait_until_unused(&closed.volume).await
    }

    pub(crate) async fn adopt_restored(
        &self,
        name: &str,
        order_id: &str,
        copy: &Path,
    ) -> Result<(), VolumeError> {
        let _turn = self.turn.lock().await;
        let OrderedRestore { local, inventory, replaced_name, .. } =
            self.read_closed_order(name, order_id).await?;
        let earlier = inventory.find_in_place(name).cloned();
        if earlier.as_ref().is_some_and(|folder| inventory.is_in_use(folder)) {
            return Err(VolumeError::InUse(name.to_owned()));
        }
        if inventory.folders.iter().any(|folder| folder.volume == replaced_name) && earlier.is_some() {
            return Ok(());
        }
        tracing::info!(volume = name, order_id, "putting the copy of a backup in place");
        let owner =
            FolderOwner { is_replaced: true, deleted_at: Some(self.clock.now()), ..local.owner.clone() };
        let replaced = VolumeFolder { volume: replaced_name, is_kept: true, owner: Some(owner) };
        let copy = copy.to_owned();
        self.on_disk(move |store| {
            let Some(earlier) = earlier else { return store.adopt(&copy, &local.folder()) };
            store.rename(&earlier, &replaced)?;
            store
                .adopt(&copy, &local.folder())
                .or_else(|error| store.rename(&replaced, &local.folder()).and(Err(error)))
        })
        .await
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
        let local = self.read_volume(&volume).ok_or_else(|| VolumeError::ForeignFolder(name.to_owned()))?;
        self.pod_volumes.check_disks(&volume)?;
        let replaced_name = format!("{name}.replaced-{order_id}");
        if !is_volume_name(&replaced_name) {
            return Err(io::Error::other(format!("{replaced_name:?} is no name for a folder")).into());
        }
        let inventory = self.take_inventory(vec![local.clone()]).await?;
        Ok(OrderedRestore { volume, order, local, inventory, replaced_name })
    }
}
