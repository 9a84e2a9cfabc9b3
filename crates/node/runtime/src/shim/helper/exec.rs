//! Runs a command in a running container.

use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::path::PathBuf;

use xebec_json::Value;

use super::causes::LoggedErrors;
use super::identity::{PreparedIdentity, ProcessIdentity};
use super::oci;
use super::program::{ProgramRole, UserProgram};
use super::start::OOM_SCORE;
use super::{
    ConsoleSocket, ContainerStdio, StartedProcess, container_builder, io_failure, libcontainer_failure,
    status_pipe, wait_for_program,
};
use crate::TerminalSize;
use crate::shim::paths::ContainerPaths;
use crate::shim::protocol::{ShimConfig, ShimFailure};
use crate::shim::user_namespace::UserNamespace;
use crate::shim::write_private;

/// A command and its container.
pub(in crate::shim) struct ExecJob {
    pub(in crate::shim) container: String,
    /// Unique in this shim. Used in the names of the command's files.
    pub(in crate::shim) serial: u64,
    pub(in crate::shim) command: Vec<String>,
    pub(in crate::shim) tty: bool,
    /// The initial size of the terminal.
    pub(in crate::shim) size: Option<TerminalSize>,
}

/// Starts the command in the cgroup of the container's main process. Returns once its program runs.
pub(in crate::shim) fn exec(
    config: &ShimConfig,
    user_namespace: Option<&UserNamespace>,
    job: &ExecJob,
    stdio: ContainerStdio,
) -> Result<StartedProcess, ShimFailure> {
    if job.command.is_empty() {
        return Err(ShimFailure::Invalid("the command is empty".into()));
    }
    let paths = ContainerPaths::for_container(config, &job.container);
    let causes = LoggedErrors::collect().map_err(io_failure("capturing libcontainer's log"))?;
    inherit_oom_score(&paths);
    let identity = ProcessIdentity::load(&paths.bundle).and_then(|identity| identity.prepare(user_namespace));
    let identity = identity.map_err(io_failure("reading the container's identity"))?;
    let process = paths.bundle.join(format!("exec-{}.json", job.serial));
    let sockets = TenantSockets::share(paths.libcontainer.join(&job.container))
        .map_err(io_failure("locking the folder of the container's sockets"))?;
    let ran = start_process(job, identity, &paths, &process, stdio);
    // Leftover files are removed with the container.
    let _ = fs::remove_file(&process);
    sockets.clear_if_unused();
    ran.map_err(|failure| match failure {
        ShimFailure::Other(message) => ShimFailure::Other(causes.explain(&message)),
        failure => failure,
    })
}

/// Copies the container's OOM score to the command. Otherwise the command would inherit the
/// protection of the shim, and the kernel would kill the container instead.
fn inherit_oom_score(paths: &ContainerPaths) {
    let score = fs::read_to_string(paths.bundle.join(OOM_SCORE)).unwrap_or_else(|_| "0".to_owned());
    // If the host does not permit it, a warning was logged when the container started.
    let _ = fs::write("/proc/self/oom_score_adj", score);
}

fn start_process(
    job: &ExecJob,
    identity: PreparedIdentity,
    paths: &ContainerPaths,
    process: &std::path::Path,
    stdio: ContainerStdio,
) -> Result<StartedProcess, ShimFailure> {
    let text = fs::read(paths.bundle.join("config.json")).map_err(io_failure("reading the configuration"))?;
    let configuration: Value =
        serde_json::from_slice(&text).map_err(|error| ShimFailure::Other(error.to_string()))?;
    let document = oci::exec_process(&configuration, &job.command, job.tty, job.size).to_string();
    write_private(process, document.as_bytes()).map_err(io_failure("writing the process document"))?;
    let (status, reporter) = status_pipe()?;
    let console = match job.tty {
        true => Some(ConsoleSocket::listen(paths.bundle.join(format!("tty-{}.sock", job.serial)))?),
        false => None,
    };
    let program = UserProgram { status: reporter.as_raw_fd(), identity, role: ProgramRole::Command };
    let (pid, _foreground_terminal) =
        container_builder(&job.container, paths, program, console.as_ref(), stdio)?
            .as_tenant()
            .with_process(Some(process))
            .with_detach(true)
            .as_sibling(true)
            .build()
            .map_err(libcontainer_failure)?;
    let terminal = console.map(ConsoleSocket::terminal).transpose()?;
    drop(reporter);
    wait_for_program(status, &job.command)?;
    Ok(StartedProcess { pid: pid.as_raw(), terminal, warnings: Vec::new() })
}

/// libcontainer leaves a socket for each command behind, whose name it does not return. Each
/// command therefore holds a shared lock until it runs, and the last one deletes all sockets.
struct TenantSockets {
    folder: PathBuf,
    lock: File,
}

impl TenantSockets {
    fn share(folder: PathBuf) -> io::Result<Self> {
        let lock = File::open(&folder)?;
        lock.lock_shared()?;
        Ok(Self { folder, lock })
    }

    fn clear_if_unused(self) {
        // An explicit unlock, since the command's process may have inherited the descriptor.
        // Leftover sockets are removed with the container.
        if self.lock.unlock().is_err() || self.lock.try_lock().is_err() {
            return;
        }
        for entry in fs::read_dir(&self.folder).into_iter().flatten().flatten() {
            if entry.file_name().to_string_lossy().starts_with("tenant-") {
                let _ = fs::remove_file(entry.path());
            }
        }
        let _ = self.lock.unlock();
    }
}
