//! Mounts with the host's `mount`, which knows the helpers and options of each file system. Nothing here
//! formats a device.

use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use tokio::process::Command;

use super::host_program::run_in_group;
use crate::host_mounts;
use crate::pod::volumes::error::VolumeError;

const MOUNT_TIMEOUT: Duration = Duration::from_secs(120);

/// The arguments of one mount.
pub(super) struct HostMount {
    pub(super) fs_type: String,
    pub(super) source: String,
    pub(super) options: Vec<String>,
}

impl HostMount {
    pub(super) fn nfs(server: &str, path: &str, options: Vec<String>) -> Self {
        let is_ipv6 = server.parse::<std::net::Ipv6Addr>().is_ok();
        let source = if is_ipv6 { format!("[{server}]:{path}") } else { format!("{server}:{path}") };
        Self { fs_type: "nfs".to_owned(), source, options }
    }

    /// Mounts, unless something is mounted there.
    pub(super) async fn mount_at(&self, target: &Path) -> Result<(), VolumeError> {
        let mounted = self.run("mount", target).await;
        mounted.map_err(|source| VolumeError::Mount {
            device: self.source.clone(),
            source,
            advice: self.advice(),
        })
    }

    async fn run(&self, program: &str, target: &Path) -> io::Result<()> {
        if host_mounts::is_mount_point(target)? {
            return Ok(());
        }
        fs::create_dir_all(target)?;
        let mut command = Command::new(program);
        command.args(self.arguments()).arg(target);
        let output = tokio::time::timeout(MOUNT_TIMEOUT, run_in_group(command)).await?;
        let output = output.map_err(|error| io::Error::other(format!("cannot run `{program}`: {error}")))?;
        // With the option `nofail`, success does not mean that anything is mounted.
        if output.status.success() && host_mounts::is_mount_point(target)? {
            return Ok(());
        }
        let text = String::from_utf8_lossy(&output.stderr);
        Err(io::Error::other(text.lines().next().unwrap_or("`mount` has mounted nothing").to_owned()))
    }

    /// The source comes from a pod, and must not be read as an option.
    fn arguments(&self) -> Vec<String> {
        let options = (!self.options.is_empty()).then(|| ["-o".to_owned(), self.options.join(",")]);
        let fs_type = ["-t".to_owned(), self.fs_type.clone()];
        fs_type
            .into_iter()
            .chain(options.into_iter().flatten())
            .chain(["--".to_owned(), self.source.clone()])
            .collect()
    }

    fn advice(&self) -> &'static str {
        match self.fs_type.as_str() {
            "nfs" => {
                " (the node needs mount.nfs, from the package nfs-common or nfs-utils, and access to the share)"
            }
            _ if self.options.iter().any(|option| option == "loop") => " (the node's `dmesg` may say more)",
            "none" => " (check the volume's mountOptions)",
            _ => " (the device needs a file system: Xebec does not format it)",
        }
    }
}

/// Unmounts what [`HostMount::mount_at`] has mounted.
pub(super) async fn unmount(target: &Path) -> io::Result<()> {
    let target = target.to_owned();
    // A share whose server is gone can block.
    let unmounted =
        tokio::task::spawn_blocking(move || host_mounts::unmount_all(|path| path.starts_with(&target)));
    unmounted.await.map_err(io::Error::other).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn share_is_never_read_as_an_option() {
        let arguments = |server: &str, options: &[&str]| {
            let options = options.iter().map(|option| (*option).to_owned()).collect();
            HostMount::nfs(server, "/export", options).arguments().join(" ")
        };
        assert_eq!(arguments("files", &["vers=4.1", "ro"]), "-t nfs -o vers=4.1,ro -- files:/export");
        assert_eq!(arguments("fd00::1", &[]), "-t nfs -- [fd00::1]:/export");
        assert_eq!(arguments("--bind", &[]), "-t nfs -- --bind:/export");
    }

    /// `true` stands in for `mount` with the option `nofail`.
    #[tokio::test]
    async fn success_without_a_mount_is_a_failure() {
        let dir = tempfile::tempdir().expect("a folder");
        let outcome = HostMount::nfs("files", "/export", Vec::new()).run("true", dir.path()).await;
        assert_eq!(outcome.expect_err("nothing is mounted").to_string(), "`mount` has mounted nothing");
    }
}
