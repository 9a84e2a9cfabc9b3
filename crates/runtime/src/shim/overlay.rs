//! Mounts the root of a container as an overlay of its image's layers and a writable directory.
//!
//! Uses `fsopen` if the kernel supports it. Each layer is then a separate `lowerdir+`, so that
//! paths can have any length and characters. Otherwise uses `mount(2)` with short relative paths.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use nix::mount::{MntFlags, MsFlags};

use crate::mount_api::{FilesystemContext, attach};

/// The directories of a container's root.
pub(super) struct OverlayRoot {
    /// The mount point.
    pub(super) merged: PathBuf,
    upper: PathBuf,
    work: PathBuf,
}

impl OverlayRoot {
    /// Uses subdirectories of `dir`.
    pub(super) fn new(dir: &Path) -> OverlayRoot {
        OverlayRoot { merged: dir.join("merged"), upper: dir.join("upper"), work: dir.join("work") }
    }

    /// Mounts the root over `layers`, lowest first. Device files of the image are disabled unless
    /// `has_devices` is set. The container's own devices are in /dev, a separate mount.
    pub(super) fn mount(&self, layers: &[PathBuf], has_devices: bool) -> io::Result<()> {
        for dir in [&self.merged, &self.upper, &self.work] {
            fs::create_dir_all(dir)?;
        }
        match self.mount_by_descriptor(layers, has_devices) {
            Err(error) if matches!(error.raw_os_error(), Some(libc::ENOSYS | libc::EINVAL)) => {
                self.mount_by_string(layers, has_devices)
            }
            mounted => mounted,
        }
    }

    /// Unmounts the root lazily: existing users keep access.
    pub(super) fn unmount(&self) {
        // It may not be mounted.
        let _ = nix::mount::umount2(&self.merged, MntFlags::MNT_DETACH);
    }

    fn mount_by_descriptor(&self, layers: &[PathBuf], has_devices: bool) -> io::Result<()> {
        let overlay = FilesystemContext::open(c"overlay")?;
        for layer in layers.iter().rev() {
            overlay.set("lowerdir+", layer.as_os_str())?;
        }
        overlay.set("upperdir", self.upper.as_os_str())?;
        overlay.set("workdir", self.work.as_os_str())?;
        // The writable layer does not outlive the container, so it need not be synced. Older
        // kernels reject this option.
        let _ = overlay.flag("volatile");
        attach(&overlay.mount(has_devices)?, &self.merged)
    }

    fn mount_by_string(&self, layers: &[PathBuf], has_devices: bool) -> io::Result<()> {
        let here = std::env::current_dir()?;
        let parent = layers.first().and_then(|layer| layer.parent()).unwrap_or(Path::new("/"));
        std::env::set_current_dir(parent)?;
        let name = |layer: &PathBuf| layer.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let lower: Vec<String> = layers.iter().rev().map(name).collect();
        let options = format!(
            "lowerdir={},upperdir={},workdir={}",
            lower.join(":"),
            self.upper.display(),
            self.work.display()
        );
        let mounted = nix::mount::mount(
            Some("overlay"),
            &self.merged,
            Some("overlay"),
            if has_devices { MsFlags::empty() } else { MsFlags::MS_NODEV },
            Some(options.as_str()),
        );
        std::env::set_current_dir(here)?;
        Ok(mounted?)
    }
}
