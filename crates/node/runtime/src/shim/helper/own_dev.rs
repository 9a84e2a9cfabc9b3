//! A volume at /dev, such as the host's in the pod of a CSI driver.
//!
//! libcontainer creates and replaces files in a container's /dev, and must not do that in a volume. So the
//! volume waits below /dev, and covers it once libcontainer is done.

use std::io;
use std::path::{Path, PathBuf};

use crate::Mount;
use crate::mount_api::{attach, clone_tree, open_path};

pub(super) const DEV: &str = "/dev";
const WAITING_PLACE: &str = "/dev/.volume";

/// The last step of mounting a volume at /dev.
#[derive(Clone)]
pub(super) struct DevVolume {
    /// The targets of the container's mounts below /dev.
    covered: Vec<PathBuf>,
}

impl DevVolume {
    /// Redirects the mount at /dev, if there is one.
    pub(super) fn postpone(mounts: &mut [Mount]) -> Option<DevVolume> {
        let volume = mounts.iter().position(|mount| mount.target == Path::new(DEV))?;
        let targets = mounts.iter().map(|mount| mount.target.clone());
        let covered = targets.filter(|target| target.starts_with(DEV) && target != Path::new(DEV)).collect();
        mounts[volume].target = WAITING_PLACE.into();
        Some(DevVolume { covered })
    }

    /// Covers /dev with the volume, from inside the container. Mounts below /dev stay visible where the
    /// volume has a mount point for them.
    pub(super) fn mount(&self) -> io::Result<()> {
        let clone = |path: &Path| clone_tree(&open_path(path)?);
        let covered = self.covered.iter().map(|target| clone(target)).collect::<io::Result<Vec<_>>>()?;
        attach(&clone(Path::new(WAITING_PLACE))?, Path::new(DEV))?;
        let mut restored = covered.iter().zip(&self.covered).filter(|(_, target)| target.exists());
        restored.try_for_each(|(mount, target)| attach(mount, target))
    }
}
