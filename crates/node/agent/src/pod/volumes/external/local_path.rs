//! The folders of the built-in provisioners. The leader creates their PersistentVolumes, and the node creates
//! each folder at its first use. [`crate::volume_folders`] looks after it from then on.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use tokio::time::{sleep, timeout};
use xebec_apimachinery::object::Object;
use xebec_files::{create_folder, sync_folder, write_durably};
use xebec_messages::missing_data::MissingDataCause;
use xebec_model::object;
use xebec_model::persistent_volume::spec;
use xebec_volume_records::local_disk::{FolderContent, IMAGE_FILE};
use xebec_volume_records::local_path::EARLIER_CLAIM;
use xebec_volume_records::volume_backup::BackupStatus;
use xebec_volume_records::volume_move::count_moves;

use super::use_marks::{UseMarks, missing_data};
use crate::data_dir::DataDir;
use crate::pod::volumes::error::VolumeError;

/// The file whose time says since when no mark is missing. No volume's name starts with a dot.
const COMPLETE_SINCE: &str = ".complete-since";
/// How far the node's clock may be ahead of the leader's.
const MAX_CLOCK_SKEW: SignedDuration = SignedDuration::from_mins(1);
/// How long a pod waits for a kept folder before it reports the data as missing.
const RETURN_TIMEOUT: Duration = Duration::from_secs(3);
const RETURN_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The folder with this node's local-path volumes.
#[derive(Clone)]
pub(crate) struct LocalPathRoot {
    root: PathBuf,
    /// Has a file for each folder that was created. It is outside the root, which may be a disk that is missing.
    /// A mark outlives its folder, because a restored backup can bring the volume back.
    marks: PathBuf,
}

impl LocalPathRoot {
    pub(super) fn new(data_dir: &DataDir) -> Self {
        Self { root: data_dir.local_path_root(), marks: data_dir.local_path_marks() }
    }

    /// The folder of a volume, if the provisioner has put it below this root.
    pub(crate) fn folder(&self, volume: &Object) -> Option<PathBuf> {
        let path = Path::new(spec::local::PATH.get(volume));
        let folder = match FolderContent::from_volume(volume)? {
            FolderContent::Files => path,
            // The path is that on the node of the primary.
            FolderContent::ReplicatedImage => return Some(self.root.join(volume.name())),
            FolderContent::Ext4Image | FolderContent::RawImage if path.ends_with(IMAGE_FILE) => {
                path.parent()?
            }
            FolderContent::Ext4Image | FolderContent::RawImage => return None,
        };
        let is_own = folder.parent() == Some(&self.root)
            && folder.file_name().is_some_and(|name| name == volume.name());
        is_own.then(|| self.root.join(volume.name()))
    }

    /// After an undo, the pod often arrives a moment before the kept folder is back in place.
    pub(super) async fn wait_for_undone_folder(&self, volume: &Object) {
        let (Some(folder), Some(_)) = (self.folder(volume), volume.annotation(EARLIER_CLAIM)) else { return };
        let arrival = async {
            while !folder.exists() {
                sleep(RETURN_POLL_INTERVAL).await;
            }
        };
        if timeout(RETURN_TIMEOUT, arrival).await.is_err() {
            tracing::debug!(volume = volume.name(), "the folder of an undone claim has not come back");
        }
    }

    pub(super) fn check_root(&self, volume: &Object, uses: &UseMarks) -> Result<(), VolumeError> {
        uses.check_disk(volume, &self.root, "root")
    }

    /// Creates the folder of a local-path volume, but only once: a database must not take a loss for a first start.
    pub(super) fn provide(&self, volume: &Object, uses: &UseMarks) -> Result<(), VolumeError> {
        let Some(folder) = self.folder(volume) else { return Ok(()) };
        self.check_root(volume, uses)?;
        let mark = self.marks.join(volume.name());
        let describe = VolumeError::at(&folder);
        let has_had_data = mark.exists()
            || volume.annotation(EARLIER_CLAIM).is_some()
            || count_moves(volume) > 0
            || BackupStatus::from_volume(volume).last.is_some();
        if !folder.exists() && (has_had_data || self.is_older_than_marks(volume).map_err(&describe)?) {
            return Err(missing_data(volume, &folder, MissingDataCause::FolderGone));
        }
        if mark.exists() { Ok(()) } else { self.create(&folder, volume).map_err(describe) }
    }

    /// Since when every created folder has its mark. The first call records it.
    pub(crate) fn marks_complete_since(&self) -> io::Result<Timestamp> {
        let stamp = self.marks.join(COMPLETE_SINCE);
        if !stamp.exists() {
            fs::create_dir_all(&self.marks)?;
            File::create(&stamp)?;
        }
        Timestamp::try_from(fs::metadata(&stamp)?.modified()?).map_err(io::Error::other)
    }

    /// A node that is installed anew under its old name has lost the marks together with the folders. And releases
    /// up to 0.3.0 removed a mark with its folder.
    fn is_older_than_marks(&self, volume: &Object) -> io::Result<bool> {
        let created = object::metadata::CREATION_TIMESTAMP.find(volume);
        let started = self.marks_complete_since()?;
        Ok(created.is_some_and(|created| started.duration_since(created) > MAX_CLOCK_SKEW))
    }

    pub(super) fn create(&self, folder: &Path, volume: &Object) -> io::Result<()> {
        // Any user of a pod may write to its volume, but no user of the host can reach it.
        create_folder(&self.root)?;
        fs::create_dir_all(folder)?;
        // A restored folder keeps its mode. An empty one may be left from an interrupted attempt.
        if fs::read_dir(folder)?.next().is_none() {
            fs::set_permissions(folder, fs::Permissions::from_mode(0o777))?;
        }
        sync_folder(&self.root)?;
        create_folder(&self.marks)?;
        write_durably(&self.marks.join(volume.name()), b"")
    }
}
