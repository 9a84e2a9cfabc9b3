//! The paths of a container's files.

use std::path::PathBuf;

use super::protocol::ShimConfig;

pub(super) struct ContainerPaths {
    /// The OCI bundle and sockets.
    pub(super) bundle: PathBuf,
    /// Mount points for subpaths during the start. Never removed recursively, since a leftover
    /// mount contains user data.
    pub(super) staging: PathBuf,
    /// The writable layer and the mounted root.
    pub(super) work: PathBuf,
    /// The state of libcontainer for all containers of the pod.
    pub(super) libcontainer: PathBuf,
}

impl ContainerPaths {
    pub(super) fn for_container(config: &ShimConfig, id: &str) -> ContainerPaths {
        ContainerPaths {
            bundle: config.run_dir.join("c").join(id),
            staging: config.run_dir.join("v").join(id),
            work: config.work_dir.join(id),
            libcontainer: config.run_dir.join("lc"),
        }
    }
}
