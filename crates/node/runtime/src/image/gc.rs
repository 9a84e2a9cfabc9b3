//! Removes pulled images that nothing uses. Pinned images and those of containers always stay.

mod plan;

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};

use self::plan::{ImageUsage, bytes_to_free, plan_removals};
use super::store::remove_file;
use super::{Digest, ImageStore};
use crate::{ImageInfo, RuntimeError, disk_usage};

/// Protects an image between its pull and the start of its container. The kubelet has the same default.
const MIN_IDLE_TIME: SignedDuration = SignedDuration::from_mins(2);

impl ImageStore {
    /// Removes and returns all pulled images that no container uses.
    pub fn prune(&self) -> Result<Vec<ImageInfo>, RuntimeError> {
        self.remove_images(Timestamp::MAX, |_| true)
    }

    /// Like [`ImageStore::prune`], but keeps images that were just used.
    pub(crate) fn prune_idle(&self, now: Timestamp) -> Result<Vec<ImageInfo>, RuntimeError> {
        self.remove_images(now - MIN_IDLE_TIME, |_| true)
    }

    /// Implements [`Runtime::collect_images`](crate::Runtime::collect_images).
    pub(crate) fn collect(&self, wanted: &[String], now: Timestamp) -> Result<Vec<ImageInfo>, RuntimeError> {
        self.record_use(wanted, now)?;
        self.remove_abandoned_pulls()?;
        let (capacity_bytes, available_bytes) = self.disk_space()?;
        let Some(excess_bytes) = bytes_to_free(capacity_bytes, available_bytes) else {
            return Ok(Vec::new());
        };
        self.reclaim()?;
        let reclaimed_bytes = self.disk_space()?.1.saturating_sub(available_bytes);
        let idle_since = now - MIN_IDLE_TIME;
        let images = self.image_usage(idle_since)?;
        let planned = plan_removals(
            &images,
            &self.measure_layers(&images),
            excess_bytes.saturating_sub(reclaimed_bytes),
        );
        self.remove_images(idle_since, |image| planned.contains(&image.digest.as_str()))
    }

    /// Marks the images of containers and the wanted ones as used.
    fn record_use(&self, wanted: &[String], now: Timestamp) -> Result<(), RuntimeError> {
        let leases = self.leases()?;
        let images = self.named_images()?.into_iter().filter(|(image, _)| leases.contains(&image.diff_ids));
        let mut used: BTreeSet<Digest> = images.map(|(image, _)| image.digest).collect();
        for name in wanted.iter().filter_map(|name| name.parse().ok()) {
            used.extend(self.manifest_digest(&name)?);
        }
        used.iter().for_each(|manifest| self.mark_used(manifest, now));
        Ok(())
    }

    /// The capacity and the available space in bytes.
    fn disk_space(&self) -> Result<(u64, u64), RuntimeError> {
        let stats = nix::sys::statvfs::statvfs(&self.root)
            .map_err(|error| RuntimeError::io_at("measuring the disk of", &self.root, error))?;
        let bytes = |blocks: u64| blocks.saturating_mul(stats.fragment_size());
        Ok((bytes(stats.blocks()), bytes(stats.blocks_available())))
    }

    fn image_usage(&self, idle_since: Timestamp) -> Result<Vec<ImageUsage>, RuntimeError> {
        let leases = self.leases()?;
        let usage = self.named_images()?.into_iter().map(|(image, info)| ImageUsage {
            is_removable: !info.pinned
                && !leases.contains(&image.diff_ids)
                && info.last_used <= Some(idle_since),
            layers: image.diff_ids,
            info,
        });
        Ok(usage.collect())
    }

    /// Scans the layers of the removable images. It is slow, so no lock is held.
    fn measure_layers(&self, images: &[ImageUsage]) -> BTreeMap<Digest, u64> {
        let removable = images.iter().filter(|image| image.is_removable);
        let layers: BTreeSet<&Digest> = removable.flat_map(|image| &image.layers).collect();
        layers.into_iter().map(|layer| (layer.clone(), disk_usage(&self.layer_path(layer)).bytes)).collect()
    }

    /// Removes the selected images that are still removable under the lock.
    fn remove_images(
        &self,
        idle_since: Timestamp,
        is_selected: impl Fn(&ImageInfo) -> bool,
    ) -> Result<Vec<ImageInfo>, RuntimeError> {
        let _lock = self.lock()?;
        self.clear_tmp()?;
        let leases = self.lock_leases()?;
        let removable = self.image_usage(idle_since)?.into_iter().filter(|image| image.is_removable);
        let removed: Vec<ImageInfo> = removable.map(|image| image.info).filter(is_selected).collect();
        for name in removed.iter().flat_map(|image| &image.names) {
            remove_file(&self.reference_path(name))?;
        }
        drop(leases);
        self.remove_unreferenced()?;
        Ok(removed)
    }
}
