//! Remembers which volumes on the host pods have used, and which of them had a disk mounted. So a volume whose data
//! is missing is told from a new one. Marks are never removed, because a restored backup can bring a volume back.

use std::fs;
use std::path::{Path, PathBuf};

use xebec_apimachinery::object::Object;
use xebec_files::{create_folder, write_durably};
use xebec_messages::missing_data::{MissingData, MissingDataCause};

use crate::data_dir::DataDir;
use crate::host_mounts;
use crate::pod::volumes::error::VolumeError;

/// Two folders of empty files. The name of a file is its key, usually a volume's UID.
#[derive(Clone)]
pub(super) struct UseMarks {
    used: PathBuf,
    mounted: PathBuf,
}

impl UseMarks {
    pub(super) fn new(data_dir: &DataDir) -> Self {
        let marks = data_dir.local_path_marks();
        Self { used: marks.join(".used"), mounted: marks.join(".mounted") }
    }

    /// Refuses an empty folder on which a disk was mounted before, and remembers a disk that is mounted now.
    pub(super) fn check_disk(&self, volume: &Object, folder: &Path, key: &str) -> Result<(), VolumeError> {
        if self.has_lost_disk(folder, key) {
            return Err(missing_data(volume, folder, MissingDataCause::DiskUnmounted));
        }
        self.remember_disk(folder, key)
    }

    /// Checks the disk of a volume, and remembers that a pod uses it.
    pub(super) fn begin_use(&self, volume: &Object, path: &Path) -> Result<(), VolumeError> {
        self.check_disk(volume, path, volume.uid())?;
        write_mark(&self.used, volume.uid())
    }

    /// Remembers a volume that a pod uses already.
    pub(super) fn adopt(&self, volume_uid: &str, path: &Path) -> Result<(), VolumeError> {
        if self.was_used(volume_uid) {
            return Ok(());
        }
        self.remember_disk(path, volume_uid)?;
        write_mark(&self.used, volume_uid)
    }

    /// Refuses a missing path that a pod has used before, as one below the mount point of a missing disk.
    pub(super) fn check_not_gone(&self, volume: &Object, path: &Path) -> Result<(), VolumeError> {
        if self.was_used(volume.uid()) && !path.exists() {
            return Err(missing_data(volume, path, MissingDataCause::FolderGone));
        }
        Ok(())
    }

    pub(super) fn has_lost_disk(&self, folder: &Path, key: &str) -> bool {
        self.mounted.join(key).is_file()
            && !has_disk(folder)
            && fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_none())
    }

    fn was_used(&self, volume_uid: &str) -> bool {
        self.used.join(volume_uid).is_file()
    }

    fn remember_disk(&self, folder: &Path, key: &str) -> Result<(), VolumeError> {
        if has_disk(folder) { write_mark(&self.mounted, key) } else { Ok(()) }
    }
}

fn write_mark(marks: &Path, key: &str) -> Result<(), VolumeError> {
    let mark = marks.join(key);
    if mark.exists() {
        return Ok(());
    }
    create_folder(marks).and_then(|()| write_durably(&mark, b"")).map_err(VolumeError::at(&mark))
}

pub(super) fn missing_data(volume: &Object, folder: &Path, cause: MissingDataCause) -> VolumeError {
    VolumeError::MissingData(MissingData {
        folder: folder.display().to_string(),
        volume: volume.name().to_owned(),
        cause,
    })
}

fn has_disk(folder: &Path) -> bool {
    fs::canonicalize(folder).and_then(|resolved| host_mounts::is_mount_point(&resolved)).unwrap_or(false)
}
