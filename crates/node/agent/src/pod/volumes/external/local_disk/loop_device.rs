//! The loop device of an image, by the host's `losetup`. A device is always looked up by its image, since after a
//! reboot its number may belong to another volume.

use std::path::{Path, PathBuf};
use std::{fs, io};

use rustix::fs::{FsWord, statfs};
use tokio::process::Command;

use crate::node::kernel::kernel_release;
use crate::pod::volumes::external::host_program;

const BTRFS_MAGIC: FsWord = 0x9123_683e;
/// From this release of Linux on, Btrfs buffers a direct write to a file that has checksums.
const BTRFS_BUFFERS_FROM: [u32; 2] = [6, 15];

pub(crate) struct LoopDevice {
    pub(crate) path: PathBuf,
    image: PathBuf,
}

impl LoopDevice {
    pub(crate) async fn find(image: &Path) -> io::Result<Option<Self>> {
        let listing = losetup(&["--noheadings", "--output=NAME", "--associated"], image).await?;
        Ok(listing.split_whitespace().next().map(|name| Self { path: name.into(), image: image.to_owned() }))
    }

    /// Returns the device that the image has, or a new one.
    pub(crate) async fn attach(image: &Path) -> io::Result<Self> {
        Ok(match Self::find(image).await? {
            Some(device) => device,
            None => Self {
                path: losetup(&["--find", "--show"], image).await?.trim().into(),
                image: image.to_owned(),
            },
        })
    }

    /// Attaches an image for a pod that gets the device itself.
    ///
    /// Whoever can open a loop device can detach it. Its number would then go to another tenant's image, while the pod
    /// still has access to that number. The kernel puts a detachment off while the device is open elsewhere. So a second
    /// loop device, the *pin*, is put on top, which outlives the agent too.
    pub(super) async fn attach_pinned(image: &Path) -> io::Result<Self> {
        let device = Self::attach(image).await?;
        if Self::find(&device.path).await?.is_none() {
            losetup(&["--find", "--read-only"], &device.path).await?;
        }
        if Self::find(image).await?.is_none_or(|found| found.path != device.path) {
            device.unpin().await?;
            return Err(io::Error::other("its earlier loop device has just been detached"));
        }
        device.try_direct_io().await;
        Ok(device)
    }

    /// Takes [`Self::attach_pinned`] back, as far as that has got.
    pub(super) async fn detach_pinned(image: &Path) -> io::Result<()> {
        let Some(device) = Self::find(image).await? else { return Ok(()) };
        let pin = Self::find(&device.path).await?;
        // In this order, its number stays its own until the last call.
        for device in [device].into_iter().chain(pin) {
            device.detach().await?;
        }
        Ok(())
    }

    async fn unpin(&self) -> io::Result<()> {
        match Self::find(&self.path).await? {
            Some(pin) => pin.detach().await,
            None => Ok(()),
        }
    }

    /// Spares the host a second copy of each page in its cache. Some file systems cannot do that.
    pub(crate) async fn try_direct_io(&self) {
        let is_safe = statfs(&self.image).is_ok_and(|disk| is_direct_io_safe(disk.f_type, &kernel_release()));
        // An earlier agent may have turned it on.
        let option = if is_safe { "--direct-io=on" } else { "--direct-io=off" };
        if let Err(error) = losetup(&[option], &self.path).await {
            tracing::debug!(device = %self.path.display(), option, %error, "the loop device stays as it is");
        }
    }

    pub(crate) async fn follow_image_size(&self) -> io::Result<()> {
        losetup(&["--set-capacity"], &self.path).await.map(drop)
    }

    pub(crate) async fn detach(self) -> io::Result<()> {
        losetup(&["--detach"], &self.path).await.map(drop)
    }
}

/// A page may change while it is being written. With direct I/O, an older Btrfs then stores a checksum that does not
/// match, and never reads that block again.
fn is_direct_io_safe(file_system: FsWord, release: &str) -> bool {
    let mut numbers = release.split(|it: char| !it.is_ascii_digit()).map(|it| it.parse().unwrap_or(0));
    let version: [u32; 2] = std::array::from_fn(|_| numbers.next().unwrap_or(0));
    file_system != BTRFS_MAGIC || version >= BTRFS_BUFFERS_FROM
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn btrfs_gets_direct_io_only_from_linux_6_15_on() {
        const EXT4_MAGIC: FsWord = 0xef53;
        let releases =
            ["", "5.19.0", "6.2.0-39-generic", "6.12.48+deb13-amd64", "6.15-rc1", "6.17.1", "7.0.0"];
        let on_btrfs = releases.map(|release| is_direct_io_safe(BTRFS_MAGIC, release));
        assert_eq!(on_btrfs, [false, false, false, false, true, true, true]);
        assert!(releases.iter().all(|release| is_direct_io_safe(EXT4_MAGIC, release)));
    }
}
