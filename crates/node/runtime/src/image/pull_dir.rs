//! The temporary directory of a running pull, which also protects the pull's layers from removal.
//!
//! The pull holds a file lock on the directory. Any process can therefore tell a running pull from
//! the leftovers of a killed one.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use tempfile::TempDir;
use xebec_file_tree::remove_tree;

use super::{Digest, ImageStore};
use crate::RuntimeError;
use crate::error::if_found;

const PREFIX: &str = "pull-";
/// The file with the diff ids of the image, one per line.
const LAYER_LIST: &str = "layers";

/// Removed on drop, and unlocked after that.
pub(super) struct PullDir {
    dir: TempDir,
    _lock: File,
}

impl PullDir {
    fn create(parent: &Path, diff_ids: &[Digest]) -> io::Result<PullDir> {
        let dir = TempDir::with_prefix_in(PREFIX, parent)?;
        let lock = File::open(dir.path())?;
        lock.lock()?;
        let lines: Vec<String> = diff_ids.iter().map(Digest::to_string).collect();
        fs::write(dir.path().join(LAYER_LIST), lines.join("\n"))?;
        Ok(PullDir { dir, _lock: lock })
    }

    pub(super) fn path(&self) -> &Path {
        self.dir.path()
    }
}

impl Drop for PullDir {
    fn drop(&mut self) {
        // `TempDir` would recurse. The next pull removes what stays.
        self.dir.disable_cleanup(true);
        let _ = remove_tree(self.dir.path());
    }
}

pub(super) fn is_pull_dir(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(PREFIX)) && path.is_dir()
}

impl ImageStore {
    /// Starts a pull. These layers, present or not, are safe until the directory is dropped.
    pub(super) fn stage_pull(&self, diff_ids: &[Digest]) -> Result<PullDir, RuntimeError> {
        self.remove_abandoned_pulls()?;
        let _lock = self.lock_leases()?;
        PullDir::create(&self.tmp(), diff_ids)
            .map_err(|error| RuntimeError::io_at("writing to", &self.tmp(), error))
    }

    /// The layers of all running pulls. The caller holds the lock on the leases.
    pub(super) fn staged_layers(&self) -> Result<Vec<Digest>, RuntimeError> {
        let mut layers = Vec::new();
        for list in self.pull_dirs()?.map(|dir| dir.join(LAYER_LIST)) {
            // The list is missing if the pull has just ended.
            let text = if_found("reading", &list, fs::read_to_string(&list))?.unwrap_or_default();
            layers.extend(text.lines().filter_map(|line| line.parse().ok()));
        }
        Ok(layers)
    }

    pub(super) fn remove_abandoned_pulls(&self) -> Result<(), RuntimeError> {
        let dirs = {
            // Excludes a directory that is created but not locked yet.
            let _lock = self.lock_leases()?;
            self.pull_dirs()?
        };
        for path in dirs {
            if let Ok(dir) = File::open(&path)
                && dir.try_lock().is_ok()
                && let Err(error) = xebec_files::if_found(remove_tree(&path))
            {
                tracing::warn!(path = %path.display(), %error, "cannot remove the files of an interrupted pull");
            }
        }
        Ok(())
    }

    fn pull_dirs(&self) -> Result<impl Iterator<Item = PathBuf>, RuntimeError> {
        Ok(self.files("tmp")?.into_iter().filter(|path| is_pull_dir(path)))
    }
}
