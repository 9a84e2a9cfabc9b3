//! The user namespace of a pod with `hostUsers: false`.
//!
//! It owns the pod's network, UTS and IPC namespaces, so that the pod's root has its capabilities there.
//! The shim joins those three, but stays the host's root. Only the programs of containers enter the user
//! namespace, as their last step.
#![allow(unsafe_code, reason = "fork and _exit; the shim has one thread")]

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::unix::net::UnixStream;

use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::{ForkResult, Gid, Pid, Uid, setresgid, setresuid};

use crate::id_range::IdRange;

const OWNED_NAMESPACES: [(&str, CloneFlags); 3] =
    [("net", CloneFlags::CLONE_NEWNET), ("uts", CloneFlags::CLONE_NEWUTS), ("ipc", CloneFlags::CLONE_NEWIPC)];

/// The user namespace of a pod.
pub(super) struct UserNamespace {
    pub(super) file: File,
    pub(super) ids: IdRange,
}

impl UserNamespace {
    /// Creates the namespaces in a child process, which then runs `configure` as the pod's root.
    pub(super) fn create(
        ids: IdRange,
        configure: impl FnOnce() -> io::Result<()>,
    ) -> io::Result<UserNamespace> {
        let (mut parent_end, mut child_end) = UnixStream::pair()?;
        // SAFETY: the shim has one thread, so its child may do anything.
        let ForkResult::Parent { child } = unsafe { nix::unistd::fork() }? else {
            drop(parent_end);
            let result = become_pod_root(&mut child_end).and_then(|()| configure());
            if let Err(error) = &result {
                // The shim may have given up.
                let _ = write!(child_end, "{error}");
            }
            // SAFETY: `_exit` runs no destructors or exit handlers in this copy of the shim.
            unsafe { libc::_exit(result.is_err().into()) }
        };
        drop(child_end);
        let file = adopt_namespaces(child, ids, &mut parent_end).map_err(|error| {
            io::Error::other(format!("creating a user namespace (hostUsers: false): {error}"))
        })?;
        let report = io::read_to_string(parent_end)?;
        match waitpid(child, None)? {
            WaitStatus::Exited(_, 0) => Ok(UserNamespace { file, ids }),
            _ => Err(io::Error::other(report)),
        }
    }
}

/// The child's part: creates the namespaces, and waits for its ids.
fn become_pod_root(parent: &mut UnixStream) -> io::Result<()> {
    let flags = OWNED_NAMESPACES.iter().fold(CloneFlags::CLONE_NEWUSER, |all, (_, flag)| all | *flag);
    let errno = unshare(flags).map_or_else(|errno| errno as u8, |()| 0);
    parent.write_all(&[errno])?;
    parent.read_exact(&mut [0])?;
    let user = Uid::from_raw(0);
    let group = Gid::from_raw(0);
    setresgid(group, group, group)?;
    Ok(setresuid(user, user, user)?)
}

/// The shim's part: maps the ids, and joins the owned namespaces. Returns the user namespace.
fn adopt_namespaces(pid: Pid, ids: IdRange, child: &mut UnixStream) -> io::Result<File> {
    let mut errno = [0];
    child.read_exact(&mut errno)?;
    if errno[0] != 0 {
        let error = io::Error::from_raw_os_error(errno[0].into());
        return Err(io::Error::other(format!("{error}: check the sysctl user.max_user_namespaces")));
    }
    for map in ["uid_map", "gid_map"] {
        fs::write(format!("/proc/{pid}/{map}"), format!("0 {} {}", ids.first, IdRange::LENGTH))?;
    }
    let open = |name: &str| File::open(format!("/proc/{pid}/ns/{name}"));
    for (name, flag) in OWNED_NAMESPACES {
        setns(open(name)?, flag)?;
    }
    let file = open("user")?;
    child.write_all(&[0])?;
    Ok(file)
}
