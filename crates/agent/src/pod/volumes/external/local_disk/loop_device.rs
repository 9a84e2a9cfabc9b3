//! The loop device of an image, by the host's `losetup`. A device is always looked up by its image, since after a
//! reboot its number may belong to another volume.

use std::path::{Path, PathBuf};
use std::{fs, io};

use tokio::process::Command;

use crate::pod::volumes::external::host_program;

pub(super) struct LoopDevice {
    pub(super) path: PathBuf,
    /// The kernel detaches it when its last user leaves.
    pub(super) is_autoclear: bool,
}

impl LoopDevice {
    pub(super) async fn find(image: &Path) -> io::Result<Option<Self>> {
        let listing = losetup(&["--noheadings", "--output=NAME,AUTOCLEAR", "--associated"], image).await?;
        let mut columns = listing.split_whitespace();
        let Some(name) = columns.next() else { return Ok(None) };
        Ok(Some(Self { path: name.into(), is_autoclear: columns.next() != Some("0") }))
    }

    /// The device stays until it is detached.
    pub(super) async fn attach(image: &Path) -> io::Result<Self> {
        let name = losetup(&["--find", "--show", "--nooverlap"], image).await?;
        Ok(Self { path: name.trim().into(), is_autoclear: false })
    }

    /// Spares the host a second copy of each page in its cache. Some file systems cannot do that.
    pub(super) async fn try_direct_io(&self) {
        if let Err(error) = losetup(&["--direct-io=on"], &self.path).await {
            tracing::debug!(device = %self.path.display(), %error, "the loop device uses the host's cache");
        }
    }

    pub(super) async fn follow_image_size(&self) -> io::Result<()> {
        losetup(&["--set-capacity"], &self.path).await.map(drop)
    }

    pub(super) async fn detach(self) -> io::Result<()> {
        losetup(&["--detach"], &self.path).await.map(drop)
    }
}

/// Whether `device` is the loop device of `image` right now.
pub(in crate::pod::volumes::external) fn is_backed_by(device: &Path, image: &Path) -> bool {
    let in_sysfs = Path::new("/sys/block").join(device.file_name().unwrap_or_default());
    let backing_file = fs::read_to_string(in_sysfs.join("loop/backing_file"));
    backing_file.is_ok_and(|path| Path::new(path.trim_end()) == image)
}

async fn losetup(options: &[&str], subject: &Path) -> io::Result<String> {
    let mut command = Command::new("losetup");
    command.args(options).arg(subject);
    host_program::run(command, 0).await
}
