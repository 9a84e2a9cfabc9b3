//! Finds out whether a data folder can hold the roots of containers, by mounting one.

use std::io;
use std::path::Path;

use nix::sched::{CloneFlags, unshare};

use super::OverlayRoot;
use crate::RuntimeError;
use crate::image::private_dir;
use crate::mount_api::make_slave;

/// Checks that overlayfs accepts writable layers in `data_dir`, an absolute path. Only its refusal is an
/// error: a full disk, for example, must not keep an agent from its running pods.
pub fn check_overlay_support(data_dir: &Path) -> Result<(), RuntimeError> {
    let mounted = in_mount_namespace(|| mount_empty_root(&data_dir.join("pods")));
    let message = match mounted.map(|mounted| mounted.map_err(|error| error.raw_os_error())) {
        Ok(Err(Some(libc::ENODEV))) => {
            "this kernel has no overlayfs: run `modprobe overlay` on the host".into()
        }
        Ok(Err(Some(libc::EINVAL))) => format!(
            "data_dir = {data_dir:?}: overlayfs refuses this file system, so no container could start: choose \
             a folder on ext4, XFS or Btrfs; inside a container, mount a volume there"
        ),
        _ => return Ok(()),
    };
    Err(RuntimeError::Invalid(message))
}

fn mount_empty_root(pods: &Path) -> io::Result<()> {
    private_dir(pods)?;
    // After a crash, the runtime removes this folder as an incomplete sandbox.
    let dir = tempfile::tempdir_in(pods)?;
    let layer = dir.path().join("layer");
    let root = OverlayRoot::new(dir.path());
    private_dir(&layer)?;
    root.mount(&[layer], false)?;
    root.unmount();
    Ok(())
}

/// Runs `work` on a thread that has its own mounts and working directory.
pub(super) fn in_mount_namespace<T: Send>(work: impl FnOnce() -> T + Send) -> io::Result<T> {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().spawn_scoped(scope, || {
            unshare(CloneFlags::CLONE_NEWNS)?;
            make_slave(Path::new("/"))?;
            Ok(work())
        })?;
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}
