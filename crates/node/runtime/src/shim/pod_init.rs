//! The first process of a PID namespace that the containers of a pod share. It only reaps orphans.
//!
//! Containers can see it, and trace it with SYS_PTRACE. So it is a fresh start of this executable, and keeps
//! nothing of the host: no environment, descriptor, root directory or privilege.
#![allow(unsafe_code, reason = "a signal's disposition, and close_range")]

use std::fs::File;
use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::prctl;
use nix::sys::signal::{SigHandler, Signal, signal};
use nix::unistd::{self, Gid, Uid};

use super::helper::default_seccomp_filter;
use crate::mount_api::FilesystemContext;

/// The argument of `xebec shim` that starts this process.
pub(super) const FLAG: &str = "--pod-init";
/// Its cgroup below the pod's. No container has an id that starts with a dot.
pub(super) const CGROUP: &str = ".init";
/// Its user and group, as for Kubernetes' pause container.
const UNPRIVILEGED_ID: u32 = 65535;

/// The first process of a pod, as its shim sees it.
pub(super) struct PodInit {
    pub(super) pid: i32,
    pub(super) pid_namespace: File,
}

impl PodInit {
    /// Starts the process in a new PID namespace. Returns once it has given up its privileges.
    pub(super) fn spawn() -> io::Result<PodInit> {
        let mut command = Command::new("/proc/self/exe");
        command.arg0("xebec").args(["shim", FLAG]).env_clear().stderr(Stdio::piped());
        let own_namespace = File::open("/proc/self/ns/pid")?;
        unshare(CloneFlags::CLONE_NEWPID)?;
        let spawned = command.spawn();
        setns(own_namespace, CloneFlags::CLONE_NEWPID)?;
        let mut child = spawned?;
        let report = io::read_to_string(child.stderr.take().expect("stderr is piped"))?;
        if !report.is_empty() {
            return Err(io::Error::other(format!("starting the pod's first process: {}", report.trim())));
        }
        let pid = child.id() as i32;
        Ok(PodInit { pid, pid_namespace: File::open(format!("/proc/{pid}/ns/pid"))? })
    }
}

/// Becomes the first process of a pod. Returns only if that fails.
pub(super) fn run() -> io::Error {
    if let Err(error) = confine() {
        return error;
    }
    loop {
        unistd::pause();
    }
}

fn confine() -> io::Result<()> {
    // SAFETY: no code of ours runs. The kernel reaps the children of a process that ignores this signal.
    unsafe { signal(Signal::SIGCHLD, SigHandler::SigIgn) }?;
    prctl::set_name(c"pause")?;
    // A detached mount has no parent, so `/proc/1/root/..` leads nowhere.
    let empty = FilesystemContext::open(c"tmpfs")?;
    empty.set("mode", "555".as_ref())?;
    let empty = empty.mount(false)?;
    unistd::fchdir(&empty)?;
    unistd::chroot(".")?;
    drop(empty);
    unistd::setgroups(&[])?;
    unistd::setgid(Gid::from_raw(UNPRIVILEGED_ID))?;
    unistd::setuid(Uid::from_raw(UNPRIVILEGED_ID))?;
    prctl::set_dumpable(false)?;
    prctl::set_pdeathsig(Signal::SIGKILL)?;
    prctl::set_no_new_privs()?;
    default_seccomp_filter(&[]).load()?;
    // SAFETY: nothing uses a descriptor from here on. The end of stderr tells the shim that all went well.
    let closed = unsafe { libc::syscall(libc::SYS_close_range, 0, u32::MAX, 0) };
    if closed == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}
