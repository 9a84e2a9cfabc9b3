//! The folders of the built-in provisioner. The leader creates their PersistentVolumes, and the node creates
//! each folder at its first use. Only folders directly below the root are ever created or removed.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

use xebec_api::object::Object;
use xebec_api::storage::{LOCAL_PATH_PROVISIONER, PROVISIONED_BY};
use xebec_runtime::write_durably;

use crate::data_dir::DataDir;
use crate::host_mounts;

/// The folder with this node's local-path volumes.
#[derive(Clone)]
pub(super) struct LocalPathRoot {
    root: PathBuf,
    /// Has a file for each folder that was created. It is outside the root, which may be a disk that is missing.
    marks: PathBuf,
}

impl LocalPathRoot {
    pub(super) fn new(data_dir: &DataDir) -> Self {
        Self { root: data_dir.local_path_root(), marks: data_dir.local_path_marks() }
    }

    /// The folder of a volume, if the provisioner has put it below this root.
    pub(super) fn folder(&self, volume: &Object) -> Option<PathBuf> {
        let path = Path::new(volume.text(&["spec", "local", "path"]));
        let is_own = volume.annotation(PROVISIONED_BY) == Some(LOCAL_PATH_PROVISIONER)
            && path.parent() == Some(&self.root)
            && path.file_name().is_some_and(|name| name == volume.name());
        is_own.then(|| self.root.join(volume.name()))
    }

    /// Creates the folder of a local-path volume, but only once: a database must not take a loss for a first start.
    pub(super) fn provide(&self, volume: &Object) -> Result<(), String> {
        let Some(folder) = self.folder(volume) else { return Ok(()) };
        let mark = self.marks.join(volume.name());
        match (folder.exists(), mark.exists()) {
            (true, true) => Ok(()),
            (false, true) => Err(format!(
                "folder {} of PersistentVolume {:?} is gone: restore it, or create it to start without the data",
                folder.display(),
                volume.name()
            )),
            (_, false) => {
                self.create(&folder, &mark).map_err(|error| format!("{}: {error}", folder.display()))
            }
        }
    }

    fn create(&self, folder: &Path, mark: &Path) -> io::Result<()> {
        // Any user of a pod may write to its volume, but no user of the host can reach it.
        fs::DirBuilder::new().recursive(true).mode(0o700).create(&self.root)?;
        fs::create_dir_all(folder)?;
        // A restored folder keeps its mode. An empty one may be left from an interrupted attempt.
        if fs::read_dir(folder)?.next().is_none() {
            fs::set_permissions(folder, fs::Permissions::from_mode(0o777))?;
        }
        File::open(&self.root)?.sync_all()?;
        fs::create_dir_all(&self.marks)?;
        write_durably(mark, b"")
    }

    /// Removes the folder of a volume with all its data.
    pub(super) fn remove(&self, volume: &Object) -> io::Result<()> {
        let Some(folder) = self.folder(volume) else { return Ok(()) };
        host_mounts::unmount_and_remove(&folder)?;
        match fs::remove_file(self.marks.join(volume.name())) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }
}
