//! The last step in a container: executes the user's program.
//!
//! libcontainer's own executor does not report why a program could not be executed. This one
//! reports errors through a pipe that closes when the program runs. For a command in a running
//! container, it also sets the identity. libcontainer would do that without the seccomp profile.
//! The process therefore arrives as root with all capabilities, because without no_new_privs a
//! filter can only be loaded before the capabilities are dropped.
#![allow(
    unsafe_code,
    reason = "signals, prctl and the pipe's raw descriptor, in a process about to be replaced"
)]

use std::ffi::CString;
use std::os::fd::RawFd;

use libcontainer::oci_spec::runtime::{LinuxCapabilities, LinuxSeccomp, Spec};
use libcontainer::syscall::syscall::create_syscall;
use libcontainer::workload::{Executor, ExecutorError, ExecutorValidationError};
use nix::sys::signal::{SigSet, SigmaskHow, Signal};
use nix::sys::stat::Mode;
use nix::unistd::{Gid, Uid};
use serde_json::Value;

use super::seccomp;
use super::terminal::set_size;
use crate::TerminalSize;

/// Executes the user's program.
#[derive(Clone)]
pub(super) struct UserProgram {
    /// The pipe for errors: one byte with the exit code, then the message. It closes when the
    /// program runs.
    pub(super) status: RawFd,
    /// For a command in a running container: the identity to set.
    pub(super) identity: Option<ProcessIdentity>,
    /// The initial size of the terminal.
    pub(super) size: Option<TerminalSize>,
}

/// The user, capabilities and seccomp profile from the container's configuration.
#[derive(Clone)]
pub(super) struct ProcessIdentity {
    uid: u32,
    gid: u32,
    groups: Vec<u32>,
    capabilities: LinuxCapabilities,
    seccomp: Option<LinuxSeccomp>,
    no_new_privileges: bool,
}

impl Executor for UserProgram {
    fn exec(&self, spec: &Spec) -> Result<(), ExecutorError> {
        let args = spec.process().as_ref().and_then(|process| process.args().clone()).unwrap_or_default();
        let filter = spec.annotations().as_ref().and_then(|all| all.get(seccomp::LATE_PROFILE_ANNOTATION));
        let (code, message) = match self.become_program(&args, filter) {
            Ok(never) => match never {},
            Err(failure) => failure,
        };
        let mut report = vec![code];
        report.extend_from_slice(message.as_bytes());
        // SAFETY: the pipe is open in this process and the buffer outlives the call; _exit runs nothing.
        unsafe {
            libc::write(self.status, report.as_ptr().cast(), report.len());
            libc::_exit(i32::from(code));
        }
    }

    fn validate(&self, _: &Spec) -> Result<(), ExecutorValidationError> {
        Ok(())
    }
}

impl UserProgram {
    /// `filter` is the seccomp profile for the start of a container. For commands, it is part of
    /// the identity.
    fn become_program(
        &self,
        args: &[String],
        filter: Option<&String>,
    ) -> Result<std::convert::Infallible, (u8, String)> {
        let words: Result<Vec<CString>, _> = args.iter().map(|word| CString::new(word.as_bytes())).collect();
        let words = words.map_err(|_| (126, "an argument contains a NUL byte".to_owned()))?;
        let program = words.first().ok_or_else(|| (126, "no command".to_owned()))?;
        reset_process().map_err(|errno| (126, errno.desc().to_owned()))?;
        if let Some(size) = self.size {
            set_size(libc::STDIN_FILENO, size);
        }
        if let Some(identity) = &self.identity {
            identity.apply().map_err(|message| (126, message))?;
        } else if let Some(text) = filter {
            let profile = serde_json::from_str(text).map_err(|error| (126, error.to_string()))?;
            load_filter(&profile).map_err(|message| (126, message))?;
        }
        let Err(errno) = nix::unistd::execvp(program, &words);
        Err(match errno {
            nix::errno::Errno::ENOENT => (127, "no such file or directory".to_owned()),
            nix::errno::Errno::EACCES => (126, "permission denied".to_owned()),
            other => (126, other.desc().to_lowercase()),
        })
    }
}

/// Resets signals, umask and other inherited settings. The process is killed when the shim exits,
/// since the shim reads its output.
fn reset_process() -> nix::Result<()> {
    nix::sys::signal::sigprocmask(SigmaskHow::SIG_SETMASK, Some(&SigSet::empty()), None)?;
    // SAFETY: setting the default action runs no code of ours.
    unsafe { nix::sys::signal::signal(Signal::SIGPIPE, nix::sys::signal::SigHandler::SigDfl)? };
    nix::sys::stat::umask(Mode::from_bits_truncate(0o022));
    // The shim disables huge pages, which would be inherited.
    nix::sys::prctl::set_thp_disable(false)?;
    // SAFETY: a prctl without pointers.
    unsafe { libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL) };
    Ok(())
}

/// Finds the seccomp profile in a configuration, either in its annotation or in the regular field.
fn find_seccomp_profile(configuration: &Value) -> Result<Option<LinuxSeccomp>, String> {
    let last = configuration["annotations"][seccomp::LATE_PROFILE_ANNOTATION].as_str();
    let found = match (last, configuration["linux"].get("seccomp")) {
        (Some(text), _) => serde_json::from_str(text).map(Some),
        (None, Some(profile)) => serde_json::from_value(profile.clone()).map(Some),
        (None, None) => Ok(None),
    };
    found.map_err(|error| error.to_string())
}

fn load_filter(profile: &LinuxSeccomp) -> Result<(), String> {
    let loaded = libcontainer::seccomp::initialize_seccomp(profile);
    loaded.map(drop).map_err(|error| format!("seccomp: {error}"))
}

impl ProcessIdentity {
    /// Reads the identity from a container's configuration.
    pub(super) fn from_configuration(configuration: &Value) -> Result<ProcessIdentity, String> {
        let process = &configuration["process"];
        let number = |field: &str| process["user"][field].as_u64().unwrap_or(0) as u32;
        let groups = process["user"]["additionalGids"].as_array().into_iter().flatten();
        let fail = |error: serde_json::Error| error.to_string();
        Ok(ProcessIdentity {
            uid: number("uid"),
            gid: number("gid"),
            groups: groups.filter_map(Value::as_u64).map(|gid| gid as u32).collect(),
            capabilities: serde_json::from_value(process["capabilities"].clone()).map_err(fail)?,
            seccomp: find_seccomp_profile(configuration)?,
            no_new_privileges: process["noNewPrivileges"].as_bool().unwrap_or(false),
        })
    }

    fn apply(&self) -> Result<(), String> {
        let syscall = create_syscall();
        let groups: Vec<Gid> = self.groups.iter().map(|gid| Gid::from_raw(*gid)).collect();
        nix::unistd::setgroups(&groups).map_err(|errno| format!("groups: {errno}"))?;
        syscall
            .set_id(Uid::from_raw(self.uid), Gid::from_raw(self.gid))
            .map_err(|error| format!("user: {error}"))?;
        let drop_capabilities = || {
            libcontainer::capabilities::drop_privileges(&self.capabilities, syscall.as_ref())
                .map_err(|error| format!("capabilities: {error}"))
        };
        let load_filter = || self.seccomp.as_ref().map_or(Ok(()), load_filter);
        if !self.no_new_privileges {
            load_filter()?;
            return drop_capabilities();
        }
        // SAFETY: a prctl without pointers.
        unsafe { libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) };
        // With no_new_privs, an unprivileged process may load a filter. It comes last, since it may
        // forbid the calls above.
        drop_capabilities()?;
        load_filter()
    }
}
