//! Freezes and thaws a cgroup with all that is below it, also what joins it later.

use std::path::{Path, PathBuf};
use std::{fs, io};

use super::{CgroupHierarchies, read_stat};

impl CgroupHierarchies {
    /// Returns before the processes have stopped.
    pub(crate) fn freeze(&self, path: &str) -> io::Result<()> {
        let folder = self.freezer_folder(path)?;
        if self.unified() {
            return fs::write(folder.join("cgroup.freeze"), "1");
        }
        // A pod gets it with its first container.
        fs::create_dir_all(&folder)?;
        fs::write(folder.join("freezer.state"), "FROZEN")
    }

    /// Whether all processes have stopped, outside of any write.
    pub(crate) fn is_frozen(&self, path: &str) -> bool {
        let Ok(folder) = self.freezer_folder(path) else { return false };
        if self.unified() {
            return read_stat(&folder.join("cgroup.events"), "frozen") == Some(1);
        }
        fs::read_to_string(folder.join("freezer.state")).is_ok_and(|state| state.trim() == "FROZEN")
    }

    /// Does nothing if the cgroup is gone.
    pub(crate) fn thaw(&self, path: &str) {
        if let Ok(folder) = self.freezer_folder(path) {
            self.thaw_folder(&folder);
        }
    }

    /// Thaws each cgroup that is directly below this one.
    pub(crate) fn thaw_children(&self, path: &str) {
        let entries = self.freezer_folder(path).and_then(fs::read_dir).into_iter().flatten().flatten();
        entries.filter(|entry| entry.path().is_dir()).for_each(|entry| self.thaw_folder(&entry.path()));
    }

    fn thaw_folder(&self, folder: &Path) {
        let (file, value) = if self.unified() { ("cgroup.freeze", "0") } else { ("freezer.state", "THAWED") };
        if let Err(error) = xebec_files::if_found(fs::write(folder.join(file), value)) {
            tracing::warn!(folder = %folder.display(), %error, "failed to thaw a cgroup");
        }
    }

    fn freezer_folder(&self, path: &str) -> io::Result<PathBuf> {
        let folder = self.controller_folder("freezer", path);
        folder.ok_or_else(|| io::Error::other("this host has no cgroup controller freezer"))
    }
}
