//! The last step in a container: takes on its identity, and executes the user's program.
//!
//! libcontainer's own executor does not report why a program could not be executed. This one
//! reports errors through a pipe that closes when the program runs.
#![allow(unsafe_code, reason = "signals and the pipe's raw descriptor, in a process about to be replaced")]

use std::convert::Infallible;
use std::ffi::CString;
use std::os::fd::RawFd;

use libcontainer::oci_spec::runtime::Spec;
use libcontainer::workload::{Executor, ExecutorError, ExecutorValidationError};
use nix::sched::{CloneFlags, unshare};
use nix::sys::signal::{SigSet, SigmaskHow, Signal};
use nix::sys::stat::Mode;

use super::identity::PreparedIdentity;
use super::own_dev::DevVolume;

/// Executes the user's program.
#[derive(Clone)]
pub(super) struct UserProgram {
    /// The pipe for errors: one byte with the exit code, then the message. It closes when the
    /// program runs.
    pub(super) status: RawFd,
    pub(super) identity: PreparedIdentity,
    pub(super) role: ProgramRole,
}

/// What a program is to its container.
#[derive(Clone)]
pub(super) enum ProgramRole {
    Main { dev_volume: Option<DevVolume> },
    Command,
}

impl Executor for UserProgram {
    fn exec(&self, spec: &Spec) -> Result<(), ExecutorError> {
        let args = spec.process().as_ref().and_then(|process| process.args().clone()).unwrap_or_default();
        let Err((code, message)) = self.become_program(&args);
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
    fn become_program(&self, args: &[String]) -> Result<Infallible, (u8, String)> {
        let words: Result<Vec<CString>, _> = args.iter().map(|word| CString::new(word.as_bytes())).collect();
        let words = words.map_err(|_| (126, "an argument contains a NUL byte".to_owned()))?;
        let program = words.first().ok_or_else(|| (126, "no command".to_owned()))?;
        reset_process().map_err(|errno| (126, errno.desc().to_owned()))?;
        self.confine().map_err(|message| (126, message))?;
        let Err(errno) = nix::unistd::execvp(program, &words);
        Err(match errno {
            nix::errno::Errno::ENOENT => (127, "no such file or directory".to_owned()),
            nix::errno::Errno::EACCES => (126, "permission denied".to_owned()),
            other => (126, other.desc().to_lowercase()),
        })
    }

    fn confine(&self) -> Result<(), String> {
        if let ProgramRole::Main { dev_volume: Some(volume) } = &self.role {
            volume.mount().map_err(|error| format!("mounting the volume at /dev: {error}"))?;
        }
        self.identity.own_streams();
        self.identity.set_selinux_label()?;
        if self.identity.enter_user_namespace()? && matches!(self.role, ProgramRole::Main { .. }) {
            // The pod's root owns the copy and may add mounts. The kernel locks the existing ones.
            unshare(CloneFlags::CLONE_NEWNS).map_err(|errno| format!("mount namespace: {errno}"))?;
        }
        self.identity.apply()
    }
}

/// Resets signals, umask and other inherited settings.
fn reset_process() -> nix::Result<()> {
    nix::sys::signal::sigprocmask(SigmaskHow::SIG_SETMASK, Some(&SigSet::empty()), None)?;
    // A signal that the agent was started to ignore, as by `nohup`, would stay ignored.
    for signal in Signal::iterator().filter(|signal| !matches!(signal, Signal::SIGKILL | Signal::SIGSTOP)) {
        // SAFETY: setting the default action runs no code of ours.
        unsafe { nix::sys::signal::signal(signal, nix::sys::signal::SigHandler::SigDfl)? };
    }
    nix::sys::stat::umask(Mode::from_bits_truncate(0o022));
    // The shim disables huge pages, which would be inherited.
    nix::sys::prctl::set_thp_disable(false)
}
