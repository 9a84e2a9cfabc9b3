//! Helpers: short-lived child processes for operations that must not run in the shim itself.
//!
//! libcontainer forks, allocates memory in its child processes, and changes the working directory,
//! the dumpable flag and the OOM score of its caller. A helper runs it, sends the result to the
//! shim, and exits. The created processes are children of the shim (`as_sibling`).
#![allow(unsafe_code, reason = "fork and _exit; the shim has one thread")]

mod capabilities;
mod causes;
mod cgroup_view;
mod declared_volumes;
mod device_filter;
mod devices;
mod environment;
mod exec;
mod identity;
mod mount_plan;
mod mount_tree;
pub(super) mod oci;
mod own_dev;
mod plain_error;
mod program;
mod seccomp;
mod start;
mod sub_path;
mod terminal;
mod user;
mod volumes;

use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::panic::AssertUnwindSafe;

use libcontainer::container::builder::ContainerBuilder;
use libcontainer::error::LibcontainerError;
use libcontainer::syscall::syscall::SyscallType;
use nix::sys::signal::{SigSet, SigmaskHow, sigprocmask};
use nix::unistd::ForkResult;
use serde::{Deserialize, Serialize};

pub(super) use exec::{ExecJob, exec};
pub(super) use seccomp::default_seccomp_filter;
pub(super) use start::{StartJob, start};
pub(super) use terminal::set_size;

use program::UserProgram;
use terminal::ConsoleSocket;

use super::fdpass;
use super::paths::ContainerPaths;
use super::protocol::ShimFailure;

/// The container's ends of its streams. Not used with a terminal.
#[derive(Default)]
pub(super) struct ContainerStdio {
    pub(super) stdin: Option<OwnedFd>,
    pub(super) stdout: Option<OwnedFd>,
    pub(super) stderr: Option<OwnedFd>,
}

/// The result of a helper.
pub(super) type HelperOutcome = Result<StartedProcess, ShimFailure>;

/// A process whose program runs.
#[derive(Serialize, Deserialize)]
pub(super) struct StartedProcess {
    pub(super) pid: i32,
    /// The master end of its terminal, which travels beside the message.
    #[serde(skip)]
    pub(super) terminal: Option<OwnedFd>,
    /// Settings that the host does not support.
    pub(super) warnings: Vec<String>,
}

/// A running helper.
pub(super) struct HelperProcess {
    pub(super) pid: i32,
    /// Receives one [`HelperOutcome`] and the descriptor of the terminal, if there is one.
    pub(super) channel: OwnedFd,
}

/// Runs `job` in a child process.
pub(super) fn spawn(job: impl FnOnce() -> HelperOutcome) -> io::Result<HelperProcess> {
    let (parent_end, child_end) = fdpass::pair()?;
    // SAFETY: the shim has one thread, so its child may do anything.
    match unsafe { nix::unistd::fork() }? {
        ForkResult::Parent { child } => Ok(HelperProcess { pid: child.as_raw(), channel: parent_end }),
        ForkResult::Child => {
            drop(parent_end);
            // If this fails, the helper may only terminate later.
            let _ = sigprocmask(SigmaskHow::SIG_SETMASK, Some(&SigSet::empty()), None);
            let outcome = std::panic::catch_unwind(AssertUnwindSafe(job))
                .unwrap_or_else(|_| Err(ShimFailure::Other("the helper panicked".into())));
            let terminal = outcome.as_ref().ok().and_then(|started| started.terminal.as_ref());
            let bytes = serde_json::to_vec(&outcome).unwrap_or_default();
            // The shim may have exited.
            let _ = fdpass::send(&child_end, &bytes, terminal.map(AsFd::as_fd));
            // SAFETY: `_exit` runs no destructors or exit handlers in this copy of the shim.
            unsafe { libc::_exit(0) }
        }
    }
}

/// Adds the failed operation to an error.
pub(super) fn io_failure(context: &str) -> impl Fn(io::Error) -> ShimFailure + '_ {
    move |error| ShimFailure::Other(format!("{context}: {error}"))
}

fn libcontainer_failure(error: LibcontainerError) -> ShimFailure {
    ShimFailure::Other(format!("libcontainer: {error}"))
}

/// Prepares libcontainer to run a program in the container with this id.
fn container_builder(
    id: &str,
    paths: &ContainerPaths,
    program: UserProgram,
    console: Option<&ConsoleSocket>,
    stdio: ContainerStdio,
) -> Result<ContainerBuilder, ShimFailure> {
    // Until the program runs, its process holds files of the host. The pod's other processes must not open them.
    nix::sys::prctl::set_dumpable(false).map_err(|error| io_failure("hiding the helper")(error.into()))?;
    let mut builder = ContainerBuilder::new(id.to_owned(), SyscallType::Linux)
        .with_root_path(&paths.libcontainer)
        .map_err(libcontainer_failure)?
        .with_executor(program)
        .with_console_socket(console.map(|console| console.path.clone()));
    builder.stdin = stdio.stdin;
    builder.stdout = stdio.stdout;
    builder.stderr = stdio.stderr;
    Ok(builder)
}

/// Waits until the program runs or reports an error.
fn wait_for_program(mut status: std::fs::File, command: &[String]) -> Result<(), ShimFailure> {
    use std::io::Read;
    let mut report = Vec::new();
    status.read_to_end(&mut report).map_err(io_failure("waiting for the program"))?;
    match report.split_first() {
        None => Ok(()),
        Some((code, message)) => Err(ShimFailure::Start {
            command: command.first().cloned().unwrap_or_default(),
            message: String::from_utf8_lossy(message).into_owned(),
            exit_code: i32::from(*code),
        }),
    }
}

/// Creates a pipe with close-on-exec. Returns the reading and the writing end.
fn status_pipe() -> Result<(std::fs::File, OwnedFd), ShimFailure> {
    let (read, write) = nix::unistd::pipe2(nix::fcntl::OFlag::O_CLOEXEC)
        .map_err(|errno| ShimFailure::Other(format!("creating a pipe: {errno}")))?;
    Ok((read.into(), write))
}
