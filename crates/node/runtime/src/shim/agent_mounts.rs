//! The mounts as the agent sees them now.
//!
//! A shim has a copy of the host's mounts from the time of its start. Later mounts, such as those of CSI
//! drivers, reach it only if the host's are shared, and nothing propagates back from that copy.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use nix::sched::{CloneFlags, setns};
use nix::sys::socket::{getsockopt, sockopt};

/// The mount namespace of the agent.
pub(super) struct AgentMounts {
    namespace: File,
    root: PathBuf,
}

impl AgentMounts {
    /// The mounts of the process at the other end of a connection.
    pub(super) fn from_connection(stream: &UnixStream) -> io::Result<AgentMounts> {
        let process = PathBuf::from(format!("/proc/{}", getsockopt(stream, sockopt::PeerCredentials)?.pid()));
        Ok(AgentMounts { namespace: File::open(process.join("ns/mnt"))?, root: process.join("root") })
    }

    /// Whether the agent has a mount at or above a path that this process lacks.
    pub(super) fn is_newer_at(&self, path: &Path) -> bool {
        let agents_path = self.root.join(path.strip_prefix("/").unwrap_or(path));
        // An agent that restarts in a new mount namespace has lost mounts that its pods still use.
        let is_lost = is_mount_point(path) && !is_mount_point(&agents_path);
        !is_lost && file_identity(&agents_path) != file_identity(path)
    }

    /// Runs `work` in the agent's mount namespace. After an error, this process must exit, since it may
    /// still be there.
    pub(super) fn visit<T>(&self, work: impl FnOnce() -> T) -> io::Result<T> {
        let own = File::open("/proc/self/ns/mnt")?;
        let here = std::env::current_dir()?;
        setns(&self.namespace, CloneFlags::CLONE_NEWNS)?;
        let result = work();
        setns(own, CloneFlags::CLONE_NEWNS)?;
        std::env::set_current_dir(here)?;
        Ok(result)
    }
}

/// The device and the inode of a file.
fn file_identity(path: &Path) -> Option<(u64, u64)> {
    fs::metadata(path).map(|found| (found.dev(), found.ino())).ok()
}

fn is_mount_point(path: &Path) -> bool {
    let device = |path: &Path| Some(file_identity(path)?.0);
    device(path).zip(path.parent().and_then(device)).is_some_and(|(own, parents)| own != parents)
}
