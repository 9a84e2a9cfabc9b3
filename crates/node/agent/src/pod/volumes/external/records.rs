//! What the node remembers about the external volumes of its pods. A record is on the disk before anything is
//! mounted, and is removed after everything is unmounted, so an agent that restarts can release a volume
//! whose pod, claim and PersistentVolume are gone.
//!
//! ```text
//!   POD_UID/VOLUME.json    the record
//!   POD_UID/VOLUME.ready   the volume is set up for the pod's current sandbox
//! ```

use std::debug_assert_matches;
use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use xebec_files::{create_folder, write_durably};
use xebec_model::storage::csi_volume_name;

use super::local_disk::loop_device::is_backed_by;
use crate::host_mounts;
use crate::pod::volumes::error::VolumeError;

/// One external volume of a pod.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VolumeRecord {
    /// The UID of the PersistentVolume; empty for a volume that the pod describes itself.
    pub(crate) volume_uid: String,
    /// The name of the PersistentVolume. Releases up to 0.3.0 did not record it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) volume_name: String,
    /// The folder or device that containers get.
    pub(crate) path: PathBuf,
    pub(crate) is_block: bool,
    pub(crate) read_only: bool,
    pub(crate) backend: VolumeBackend,
    #[serde(default, skip_serializing_if = "VolumeLabel::is_unchanged")]
    pub(crate) label: VolumeLabel,
}

impl VolumeRecord {
    /// Whether the volume is this folder of the host, or a part of it.
    pub(crate) fn uses_folder(&self, folder: &Path) -> bool {
        match &self.backend {
            VolumeBackend::MountProgram { source } => Path::new(source).starts_with(folder),
            VolumeBackend::LocalDisk { image } => image.starts_with(folder),
            VolumeBackend::HostPath | VolumeBackend::Csi(_) => self.path.starts_with(folder),
        }
    }

    /// Where the file system of a local disk is mounted. A raw device has none.
    pub(super) fn disk_mount_point(&self) -> Option<&Path> {
        debug_assert_matches!(self.backend, VolumeBackend::LocalDisk { .. });
        if self.is_block { None } else { self.path.parent() }
    }

    /// Whether the path leads to the volume. In a bare mount point, a claim's data would end up on the node.
    pub(crate) fn is_in_place(&self) -> bool {
        // The mount table comes first, because a look at a share whose server is down would block the agent.
        let is_mounted = || host_mounts::is_mount_point(&self.path).unwrap_or(false);
        // A driver may also provide a link or a device file, and write the files of an inline volume.
        let needs_no_mount =
            |found: fs::Metadata| self.volume_uid.is_empty() || !(found.is_dir() || found.is_file());
        match &self.backend {
            VolumeBackend::HostPath => fs::symlink_metadata(&self.path).is_ok(),
            VolumeBackend::MountProgram { .. } => is_mounted(),
            VolumeBackend::LocalDisk { image } => match self.disk_mount_point() {
                Some(mount_point) => host_mounts::is_mount_point(mount_point).unwrap_or(false),
                None => is_backed_by(&self.path, image),
            },
            VolumeBackend::Csi(_) => {
                is_mounted() || fs::symlink_metadata(&self.path).is_ok_and(needs_no_mount)
            }
        }
    }
}

/// What provides the path of a volume.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum VolumeBackend {
    /// The host has it anyway.
    HostPath,
    /// The host's `mount` has mounted a share, a device or a folder there.
    MountProgram {
        source: String,
    },
    /// The path is a folder in the mounted image, or the image's loop device.
    LocalDisk {
        image: PathBuf,
    },
    Csi(CsiVolume),
}

/// What a record holds about a volume of a CSI driver.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CsiVolume {
    pub(super) driver: String,
    pub(super) handle: String,
    /// Where the driver stages the volume, if it does.
    pub(super) staging_path: Option<PathBuf>,
    /// The volume needs a VolumeAttachment.
    pub(super) is_attached: bool,
    /// The driver expands the volume on the node, or wants it published again from time to time.
    pub(super) needs_refresh: bool,
}

impl CsiVolume {
    /// The name in the Node's `volumesInUse`.
    pub(super) fn unique_name(&self) -> String {
        csi_volume_name(&self.driver, &self.handle)
    }
}

/// How an external volume gets its label.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum VolumeLabel {
    /// It keeps the labels that it has.
    #[default]
    Unchanged,
    /// The runtime labels each file, unless the volume is read-only.
    Recursive,
    /// Its CSI driver mounts it with this label for all files.
    MountOption(String),
}

impl VolumeLabel {
    pub(crate) fn is_unchanged(&self) -> bool {
        *self == Self::Unchanged
    }

    pub(crate) fn mount_option(&self) -> Option<String> {
        if let Self::MountOption(label) = self { Some(format!("context=\"{label}\"")) } else { None }
    }
}

/// The records of all pods. Errors are never taken for missing records: those permit an unmount or a removal.
pub(crate) struct VolumeRecords {
    root: PathBuf,
    changes: watch::Sender<()>,
}

impl VolumeRecords {
    pub(super) fn new(root: PathBuf) -> Self {
        Self { root, changes: watch::Sender::default() }
    }

    /// Signals that a record was written or removed.
    pub(crate) fn subscribe(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }

    fn file(&self, uid: &str, name: &str, extension: &str) -> PathBuf {
        self.root.join(uid).join(format!("{name}.{extension}"))
    }

    pub(crate) fn get(&self, uid: &str, name: &str) -> Result<Option<VolumeRecord>, VolumeError> {
        let path = self.file(uid, name, "json");
        let parse = |bytes: Vec<u8>| serde_json::from_slice(&bytes).map_err(io::Error::other);
        unless_missing(&path, fs::read(&path).and_then(parse))
    }

    /// The record of a volume that is set up.
    pub(crate) fn get_ready(&self, uid: &str, name: &str) -> Result<Option<VolumeRecord>, VolumeError> {
        if self.file(uid, name, "ready").exists() { self.get(uid, name) } else { Ok(None) }
    }

    pub(crate) fn put(&self, uid: &str, name: &str, record: &VolumeRecord) -> Result<(), VolumeError> {
        if self.get(uid, name)?.as_ref() == Some(record) {
            return Ok(());
        }
        let path = self.file(uid, name, "json");
        let write = || {
            create_folder(&self.root.join(uid))?;
            write_durably(&path, &serde_json::to_vec(record)?)
        };
        write().map_err(VolumeError::at(&path))?;
        self.changes.send_replace(());
        Ok(())
    }

    /// The mark need not survive a power failure, since the sandbox does not.
    pub(super) fn mark_ready(&self, uid: &str, name: &str) -> Result<(), VolumeError> {
        let path = self.file(uid, name, "ready");
        fs::write(&path, "").map_err(VolumeError::at(&path))
    }

    /// Has all volumes of a pod set up again before their next use.
    pub(crate) fn clear_ready(&self, uid: &str) -> Result<(), VolumeError> {
        let names = list_folder(&self.root.join(uid))?;
        let mut marks = names.iter().filter_map(|file| file.strip_suffix(".ready"));
        marks.try_for_each(|name| remove_file(&self.file(uid, name, "ready")))
    }

    pub(crate) fn remove(&self, uid: &str, name: &str) -> Result<(), VolumeError> {
        remove_file(&self.file(uid, name, "json"))?;
        self.changes.send_replace(());
        Ok(())
    }

    /// Removes the folder of a pod that has no records, with what an interrupted write has left.
    pub(super) fn remove_pod(&self, uid: &str) -> Result<(), VolumeError> {
        let folder = self.root.join(uid);
        unless_missing(&folder, fs::remove_dir_all(&folder)).map(drop)
    }

    /// The UIDs of the pods that have records.
    pub(super) fn pods(&self) -> Result<Vec<String>, VolumeError> {
        list_folder(&self.root)
    }

    /// The records of a pod, with the names of their volumes.
    pub(crate) fn list_pod(&self, uid: &str) -> Result<Vec<(String, VolumeRecord)>, VolumeError> {
        let mut records = Vec::new();
        for name in list_folder(&self.root.join(uid))?.iter().filter_map(|file| file.strip_suffix(".json")) {
            records.extend(self.get(uid, name)?.map(|record| (name.to_owned(), record)));
        }
        Ok(records)
    }

    /// The records of the other pods for which a PersistentVolume is set up.
    pub(crate) fn other_users(&self, uid: &str, volume_uid: &str) -> Result<Vec<VolumeRecord>, VolumeError> {
        let mut users = Vec::new();
        for other in self.pods()?.iter().filter(|other| *other != uid) {
            for (name, record) in self.list_pod(other)? {
                if record.volume_uid == volume_uid && self.file(other, &name, "ready").exists() {
                    users.push(record);
                }
            }
        }
        Ok(users)
    }

    /// The UIDs of the pods and holds that have a folder of the host, or are setting it up.
    pub(crate) fn find_users(&self, folder: &Path) -> Result<Vec<String>, VolumeError> {
        let mut users = Vec::new();
        for uid in self.pods()? {
            if self.list_pod(&uid)?.iter().any(|(_, record)| record.uses_folder(folder)) {
                users.push(uid);
            }
        }
        Ok(users)
    }

    /// The records of all pods.
    pub(crate) fn list(&self) -> Result<Vec<VolumeRecord>, VolumeError> {
        let mut records = Vec::new();
        for uid in self.pods()? {
            records.extend(self.list_pod(&uid)?.into_iter().map(|(_, record)| record));
        }
        Ok(records)
    }
}

fn list_folder(path: &Path) -> Result<Vec<String>, VolumeError> {
    let name = |entry: io::Result<fs::DirEntry>| Ok(entry?.file_name().to_string_lossy().into_owned());
    let names = fs::read_dir(path).and_then(|entries| entries.map(name).collect());
    Ok(unless_missing(path, names)?.unwrap_or_default())
}

fn remove_file(path: &Path) -> Result<(), VolumeError> {
    unless_missing(path, fs::remove_file(path)).map(drop)
}

fn unless_missing<T>(path: &Path, outcome: io::Result<T>) -> Result<Option<T>, VolumeError> {
    match outcome {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        outcome => outcome.map(Some).map_err(VolumeError::at(path)),
    }
}
