//! The loop device below DRBD. **A write to it is durable once it has completed.**
//!
//! DRBD 8.4 never completes a flush that is under way when a stall begins, and only a reboot ends the process that waits
//! for it. So the file system on top sends no flushes, and the image has the attribute of `chattr +S` instead.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use rustix::fs::{IFlags, ioctl_getflags, ioctl_setflags};
use tokio::task::spawn_blocking;

use crate::node::kernel::kernel_release;
use crate::pod::volumes::local_disk::loop_device::LoopDevice;

pub(super) async fn attach(image: &Path) -> io::Result<LoopDevice> {
    let file = File::open(image)?;
    spawn_blocking(move || make_writes_synchronous(&file)).await?.map_err(|error| {
        io::Error::other(format!(
            "cannot make the writes to {} synchronous: {error}; its file system must support `chattr +S`, as ext4, XFS \
             and btrfs do",
            image.display()
        ))
    })?;
    let disk = LoopDevice::attach(image).await?;
    if syncs_direct_writes(&kernel_release()) {
        disk.try_direct_io().await;
    }
    refuse_discards(&disk.path);
    Ok(disk)
}

fn make_writes_synchronous(image: &File) -> io::Result<()> {
    ioctl_setflags(image, ioctl_getflags(image)? | IFlags::SYNC)?;
    // Some file systems drop an attribute that they do not know.
    if !ioctl_getflags(image)?.contains(IFlags::SYNC) {
        return Err(io::ErrorKind::Unsupported.into());
    }
    image.sync_all()
}

/// Before Linux 6.0, a loop device with direct I/O ignores the attribute.
fn syncs_direct_writes(release: &str) -> bool {
    let major = release.split('.').next().and_then(|text| text.parse::<u32>().ok());
    major.is_some_and(|major| major >= 6)
}

/// A discard would give the reserved space back to the host.
fn refuse_discards(disk: &Path) {
    let limit =
        Path::new("/sys/block").join(disk.file_name().unwrap_or_default()).join("queue/discard_max_bytes");
    if let Err(error) = fs::write(&limit, "0") {
        tracing::debug!(file = %limit.display(), %error, "the loop device takes discards");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_or_unknown_kernel_gets_no_direct_io() {
        let releases = ["5.15.0-91-generic", "", "6.1.0-18-amd64", "10.0.1"];
        assert_eq!(releases.map(syncs_direct_writes), [false, false, true, true]);
    }
}
