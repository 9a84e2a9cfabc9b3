//! Mounts the root of a container as an overlay of its image's layers and a writable directory.
//!
//! Uses `fsopen` if the kernel supports it. Each layer is then a separate `lowerdir+`, so that
//! paths can have any length and characters. Otherwise uses `mount(2)`, whose options must fit
//! into one page.

mod support;

use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};

use nix::mount::{MntFlags, MsFlags};

pub use support::check_overlay_support;

use crate::mount_api::{FilesystemContext, attach};

/// The directories of a container's root.
pub(super) struct OverlayRoot {
    /// The mount point.
    pub(super) merged: PathBuf,
    upper: PathBuf,
    work: PathBuf,
    /// The SELinux label of all its files.
    label: Option<String>,
}

impl OverlayRoot {
    /// Uses subdirectories of `dir`.
    pub(super) fn new(dir: &Path) -> OverlayRoot {
        OverlayRoot {
            merged: dir.join("merged"),
            upper: dir.join("upper"),
            work: dir.join("work"),
            label: None,
        }
    }

    /// Sets the SELinux label of all files.
    pub(super) fn with_label(self, label: Option<&str>) -> OverlayRoot {
        OverlayRoot { label: label.map(str::to_owned), ..self }
    }

    /// Mounts the root over `layers`, lowest first. Device files of the image are disabled unless
    /// `has_devices` is set. The container's own devices are in /dev, a separate mount.
    pub(super) fn mount(&self, layers: &[PathBuf], has_devices: bool) -> io::Result<()> {
        self.create_folders()?;
        match self.mount_by_descriptor(layers, has_devices) {
            Err(error) if matches!(error.raw_os_error(), Some(libc::ENOSYS | libc::EINVAL)) => {
                self.mount_by_string(layers, has_devices)
            }
            mounted => mounted,
        }
    }

    /// Sets the user and group that own the root directory.
    pub(super) fn set_owner(&self, id: u32) -> io::Result<()> {
        std::os::unix::fs::chown(&self.merged, Some(id), Some(id))
    }

    /// Unmounts the root lazily: existing users keep access.
    pub(super) fn unmount(&self) {
        // It may not be mounted.
        let _ = nix::mount::umount2(&self.merged, MntFlags::MNT_DETACH);
    }

    fn create_folders(&self) -> io::Result<()> {
        [&self.merged, &self.upper, &self.work].into_iter().try_for_each(fs::create_dir_all)
    }

    fn mount_by_descriptor(&self, layers: &[PathBuf], has_devices: bool) -> io::Result<()> {
        let overlay = FilesystemContext::open(c"overlay")?;
        for layer in layers.iter().rev() {
            overlay.set("lowerdir+", layer.as_os_str())?;
        }
        overlay.set("upperdir", self.upper.as_os_str())?;
        overlay.set("workdir", self.work.as_os_str())?;
        // Without it, a folder of the image cannot be renamed, not even in a `VOLUME`.
        overlay.set("redirect_dir", "on".as_ref())?;
        if let Some(label) = &self.label {
            overlay.set("context", label.as_ref())?;
        }
        // The writable layer does not outlive the container, so it need not be synced. Older
        // kernels reject this option.
        let _ = overlay.flag("volatile");
        attach(&overlay.mount(has_devices)?, &self.merged)
    }

    /// Names each directory by the number of a descriptor, so that even the kernel's maximum of 500 layers
    /// fits, and no path needs escaping.
    fn mount_by_string(&self, layers: &[PathBuf], has_devices: bool) -> io::Result<()> {
        let lower = layers.iter().rev().map(File::open).collect::<io::Result<Vec<_>>>()?;
        let upper = File::open(&self.upper)?;
        let work = File::open(&self.work)?;
        let name = |dir: &File| dir.as_raw_fd().to_string();
        let lower_names = lower.iter().map(name).collect::<Vec<_>>().join(":");
        let mut options = format!(
            "lowerdir={lower_names},upperdir={},workdir={},redirect_dir=on",
            name(&upper),
            name(&work)
        );
        options.extend(self.label.iter().map(|label| format!(",context=\"{label}\"")));
        let flags = if has_devices { MsFlags::empty() } else { MsFlags::MS_NODEV };
        let mount = |options: &str| {
            nix::mount::mount(Some("overlay"), &self.merged, Some("overlay"), flags, Some(options))
        };
        let here = std::env::current_dir()?;
        std::env::set_current_dir("/proc/self/fd")?;
        let mounted = mount(&format!("{options},volatile")).or_else(|_| mount(&options));
        std::env::set_current_dir(here)?;
        Ok(mounted?)
    }
}

#[cfg(test)]
mod tests;
