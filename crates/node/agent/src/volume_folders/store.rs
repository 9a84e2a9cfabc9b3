//! The folders of local-path volumes on the disk, each with a record of whose it is. All calls block.
//!
//! ```text
//!   VOLUME/                the data
//!   .owners/VOLUME         its record, as JSON
//!   .kept/VOLUME/          the data of a deleted claim
//!   .kept/.owners/VOLUME   its record, with the time of the deletion
//!   .kept/VOLUME.replaced-ORDER/   what a restore has replaced
//!   .incoming/             the unfinished copies of imports, exports and backups
//!   .arriving/VOLUME/      that of a move, which outlives the agent
//!   .arriving/VOLUME/BACKUP/   that of a restore, likewise
//! ```
//!
//! A record is outside its folder, because databases want an empty one. It is written before a folder arrives, and
//! removed before its first file is. So a kept folder is whole exactly if it has a record.

use std::path::{Path, PathBuf};
use std::{fs, io};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use xebec_files::{create_folder, if_found, rename_durably, sync_folder, write_durably};
use xebec_volume_records::lineage::Lineage;
use xebec_volume_records::local_disk::FolderContent;

use crate::data_dir::INCOMING;
use crate::host_mounts;

const OWNERS: &str = ".owners";
const KEPT: &str = ".kept";
const ARRIVING: &str = ".arriving";

/// The claim whose data a folder has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct FolderOwner {
    pub(crate) namespace: String,
    pub(crate) claim: String,
    pub(crate) claim_uid: String,
    #[serde(default)]
    pub(crate) content: FolderContent,
    /// Missing in a record of release 0.4.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) lineage: Option<Lineage>,
    /// How often its volume had moved when it was the valid copy.
    #[serde(default)]
    pub(crate) moves: u64,
    /// Set from the last pass of a move on. If the node then loses the volume, it has arrived there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) moved_to: Option<String>,
    /// A move has put it in place, and the node has not seen its volume since. So no pod has written to it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_arriving: bool,
    /// A restore has taken its place, so it never comes back by itself.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_replaced: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) deleted_at: Option<Timestamp>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct VolumeFolder {
    /// The name of the PersistentVolume that it has or had.
    pub(crate) volume: String,
    pub(crate) is_kept: bool,
    /// Empty for a damaged record: that folder is nobody's, and does not expire.
    pub(crate) owner: Option<FolderOwner>,
}

impl VolumeFolder {
    pub(crate) fn deleted_at(&self) -> Option<Timestamp> {
        self.owner.as_ref()?.deleted_at
    }

    /// As it is once it has been set aside.
    pub(crate) fn as_kept(&self, now: Timestamp) -> Self {
        let owner = FolderOwner { deleted_at: Some(now), ..self.owner.clone().unwrap_or_default() };
        Self { volume: self.volume.clone(), is_kept: true, owner: Some(owner) }
    }
}

/// A folder that gives way to a copy, and what becomes of it.
pub(crate) struct DisplacedFolder {
    pub(crate) from: VolumeFolder,
    pub(crate) to: VolumeFolder,
}

#[derive(Clone)]
pub(crate) struct FolderStore {
    pub(super) root: PathBuf,
}

impl FolderStore {
    pub(crate) fn path(&self, folder: &VolumeFolder) -> PathBuf {
        assert!(is_volume_name(&folder.volume), "only the folders of volumes are touched");
        self.parent(folder.is_kept).join(&folder.volume)
    }

    fn parent(&self, is_kept: bool) -> PathBuf {
        if is_kept { self.root.join(KEPT) } else { self.root.clone() }
    }

    fn records(&self, is_kept: bool) -> PathBuf {
        self.parent(is_kept).join(OWNERS)
    }

    /// The kept folders come last, so that one that is being set aside is not missed.
    pub(super) fn list(&self) -> io::Result<Vec<VolumeFolder>> {
        let mut folders = Vec::new();
        for is_kept in [false, true] {
            for entry in if_found(fs::read_dir(self.parent(is_kept)))?.into_iter().flatten() {
                let entry = entry?;
                if let Ok(volume) = entry.file_name().into_string()
                    && is_volume_name(&volume)
                    && !entry.file_type()?.is_file()
                {
                    let record = if_found(fs::read(self.records(is_kept).join(&volume)))?;
                    let owner = record.map(|json| serde_json::from_slice(&json).unwrap_or_default());
                    folders.push(VolumeFolder { volume, is_kept, owner });
                }
            }
        }
        Ok(folders)
    }

    pub(super) fn write_record(&self, folder: &VolumeFolder) -> io::Result<()> {
        let owner = folder.owner.as_ref().expect("only a folder with an owner is recorded");
        let records = self.records(folder.is_kept);
        create_folder(&records)?;
        write_durably(&records.join(&folder.volume), &serde_json::to_vec(owner)?)
    }

    fn remove_record(&self, folder: &VolumeFolder) -> io::Result<()> {
        let records = self.records(folder.is_kept);
        match if_found(fs::remove_file(records.join(&folder.volume)))? {
            Some(()) => sync_folder(&records),
            None => Ok(()),
        }
    }

    /// Fails if `to` has files.
    pub(super) fn rename(&self, from: &VolumeFolder, to: &VolumeFolder) -> io::Result<()> {
        self.write_record(to)?;
        rename_durably(&self.path(from), &self.path(to))?;
        self.remove_record(from)
    }

    /// Puts the finished copy of a move or a restore in place. After a failure, the displaced folder is back.
    pub(super) fn swap_in(
        &self,
        copy: &Path,
        folder: &VolumeFolder,
        displaced: Option<&DisplacedFolder>,
    ) -> io::Result<()> {
        let adopt = || self.write_record(folder).and_then(|()| rename_durably(copy, &self.path(folder)));
        let Some(DisplacedFolder { from, to }) = displaced else { return adopt() };
        self.remove(to)?;
        self.rename(from, to)?;
        // A folder of an old release may have no record.
        let back = if from.owner.is_some() { from } else { folder };
        adopt().or_else(|error| self.rename(to, back).and(Err(error)))
    }

    /// Removes the unfinished copies of an earlier agent.
    pub(super) fn remove_incoming(&self) -> io::Result<()> {
        host_mounts::unmount_and_remove(&self.root.join(INCOMING))
    }

    /// Where the copy of a volume grows while it moves to this node, or is restored.
    pub(super) fn arriving(&self, volume: &str) -> PathBuf {
        assert!(is_volume_name(volume), "only the folders of volumes are touched");
        self.root.join(ARRIVING).join(volume)
    }

    /// The volumes that have such a copy.
    pub(super) fn list_arriving(&self) -> io::Result<Vec<String>> {
        let mut volumes = Vec::new();
        for entry in if_found(fs::read_dir(self.root.join(ARRIVING)))?.into_iter().flatten() {
            volumes.extend(entry?.file_name().into_string().ok().filter(|name| is_volume_name(name)));
        }
        Ok(volumes)
    }

    /// The place for the copy of a backup, whose ID has only hexadecimal digits. Any other copy of the volume goes.
    pub(super) fn prepare_restored(&self, volume: &str, backup_id: &str) -> io::Result<PathBuf> {
        if backup_id.is_empty() || !backup_id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(io::Error::other(format!("{backup_id:?} is no ID of a backup")));
        }
        let place = self.arriving(volume).join(backup_id);
        if !place.try_exists()? {
            self.remove_arriving(volume)?;
            create_folder(&place)?;
        }
        Ok(place)
    }

    pub(super) fn unmount_arriving(&self, volume: &str) -> io::Result<()> {
        let folder = fs::canonicalize(self.arriving(volume))?;
        host_mounts::unmount_all(|path| path.starts_with(&folder))
    }

    pub(super) fn remove_arriving(&self, volume: &str) -> io::Result<()> {
        host_mounts::unmount_and_remove(&self.arriving(volume))
    }

    /// Sets the folder of a deleted claim aside. It is removed instead if the disk is too full even for that, or if its
    /// files are on a disk of their own, where they stay.
    pub(super) fn keep(&self, from: &VolumeFolder, to: &VolumeFolder) -> io::Result<()> {
        assert!(!from.is_kept && to.is_kept);
        if is_mount_point(&self.path(from))? {
            return self.remove(from);
        }
        // After the restore of a backup, a volume can be deleted a second time.
        self.remove(to)?;
        match self.rename(from, to) {
            Err(error)
                if matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) =>
            {
                tracing::warn!(
                    volume = from.volume,
                    "the disk is full, so the folder of a deleted claim is not kept"
                );
                self.remove(from)
            }
            outcome => outcome,
        }
    }

    pub(super) fn remove(&self, folder: &VolumeFolder) -> io::Result<()> {
        let path = self.path(folder);
        self.remove_record(folder)?;
        if path.is_symlink() { fs::remove_file(path) } else { host_mounts::unmount_and_remove(&path) }
    }
}

/// False for the store's own folders, and for `lost+found`.
pub(super) fn is_volume_name(name: &str) -> bool {
    xebec_apimachinery::name::dns_subdomain(name).is_ok()
}

pub(super) fn is_mount_point(path: &Path) -> io::Result<bool> {
    Ok(!path.is_symlink() && host_mounts::is_mount_point(&fs::canonicalize(path)?)?)
}

#[cfg(test)]
mod tests;
