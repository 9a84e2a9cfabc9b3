//! Mounts with the host's `mount`, which knows the helpers and options of each file system. Nothing here
//! formats a device.

use std::path::Path;
use std::process::{Output, Stdio};
use std::time::Duration;
use std::{fs, io};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::process::Command;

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
            "none" => " (check the volume's mountOptions)",
            _ => " (the device needs a file system: Xebec does not format it)",
        }
    }
}

/// Runs a program to its end. If the future is dropped, its children are killed too: `mount.nfs` outlives
/// `mount`, and would finish the mount after the pod is gone.
async fn run_in_group(mut command: Command) -> io::Result<Output> {
    let child =
        command.process_group(0).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn()?;
    let mut group = ProcessGroupGuard(child.id().and_then(|id| id.try_into().ok()).map(Pid::from_raw));
    let output = child.wait_with_output().await;
    group.disarm();
    output
}

/// Kills a process group when it is dropped.
struct ProcessGroupGuard(Option<Pid>);

impl ProcessGroupGuard {
    fn disarm(&mut self) {
        self.0 = None;
    }
}

impl Drop for ProcessGroupGuard {
    fn drop(&mut self) {
        if let Some(group) = self.0 {
            // Its processes may have exited just now.
            let _ = killpg(group, Signal::SIGKILL);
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

    /// The child holds the FIFO open for as long as it lives.
    #[tokio::test]
    async fn cancellation_also_kills_the_children_of_a_program() {
        let dir = tempfile::tempdir().expect("a folder");
        let fifo = dir.path().join("fifo");
        nix::unistd::mkfifo(&fifo, nix::sys::stat::Mode::S_IRWXU).expect("a FIFO");
        let mut command = Command::new("sh");
        command.args(["-c", "sleep 60 >fifo & wait"]).current_dir(dir.path());
        let opened = tokio::select! {
            ended = run_in_group(command) => panic!("the program has ended: {ended:?}"),
            opened = tokio::task::spawn_blocking(move || fs::File::open(fifo)) => opened,
        };
        let reader = opened.expect("no panic").expect("opens");
        let closed = tokio::task::spawn_blocking(move || io::read_to_string(reader));
        let closed = tokio::time::timeout(Duration::from_secs(30), closed).await.expect("the child is dead");
        assert_eq!(closed.expect("no panic").expect("reads"), "");
    }

    /// `true` stands in for `mount` with the option `nofail`.
    #[tokio::test]
    async fn success_without_a_mount_is_a_failure() {
        let dir = tempfile::tempdir().expect("a folder");
        let outcome = HostMount::nfs("files", "/export", Vec::new()).run("true", dir.path()).await;
        assert_eq!(outcome.expect_err("nothing is mounted").to_string(), "`mount` has mounted nothing");
    }
}
