//! Runs the host's programs for volumes. A canceled call kills its program.

use std::process::{Output, Stdio};
use std::{env, io};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::process::Command;

pub(crate) fn is_installed(program: &str) -> bool {
    env::split_paths(&env::var_os("PATH").unwrap_or_default()).any(|folder| folder.join(program).is_file())
}

/// Returns what a program has printed.
///
/// # Errors
/// Its last complaint, unless its exit code is at most `max_code`.
pub(crate) async fn run(command: Command, max_code: i32) -> io::Result<String> {
    let program = command.as_std().get_program().to_string_lossy().into_owned();
    let shown =
        command.as_std().get_args().filter(|it| !it.as_encoded_bytes().starts_with(b"--shared-secret="));
    tracing::debug!(program, arguments = ?Vec::from_iter(shown), "running a program of the host");
    let output = run_in_group(command).await;
    let output = output.map_err(|error| io::Error::other(format!("cannot run `{program}`: {error}")))?;
    if output.status.code().is_some_and(|code| code <= max_code) {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let complaint = String::from_utf8_lossy(&output.stderr);
    let cause = complaint.lines().map(str::trim).rfind(|line| !line.is_empty() && !line.starts_with('('));
    let cause = cause.map_or_else(|| output.status.to_string(), str::to_owned);
    Err(io::Error::other(format!("`{program}` has failed: {cause}")))
}

/// Runs a program to its end. If the future is dropped, its children are killed too: `mount.nfs` outlives
/// `mount`, and would finish the mount after the pod is gone.
pub(super) async fn run_in_group(mut command: Command) -> io::Result<Output> {
    let child = command
        .process_group(0)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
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

#[cfg(test)]
mod tests {
    use std::fs;
    use std::time::Duration;

    use super::*;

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
}
