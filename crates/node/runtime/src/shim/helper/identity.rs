//! Who a container's processes are: their user, capabilities, seccomp filter and SELinux label.
//!
//! libcontainer delivers both the main process and commands as the host's root. They take on the same
//! identity here, as their last step. libcontainer itself would leave a command outside the user namespace
//! and the seccomp filter.

use std::fs;
use std::io;
use std::os::fd::{AsRawFd, BorrowedFd, RawFd};
use std::path::Path;

use libcontainer::oci_spec::runtime::LinuxCapabilities;
use libcontainer::syscall::syscall::create_syscall;
use nix::sched::{CloneFlags, setns};
use nix::sys::prctl;
use nix::sys::signal::Signal;
use nix::unistd::{self, Gid, Uid};
use rustix::stdio;
use serde::{Deserialize, Serialize};
use xebec_json::json;

use super::seccomp::{SeccompFilter, SeccompProfile};
use super::user::ContainerUser;
use crate::ContainerSecurity;
use crate::id_range::IdRange;
use crate::selinux::label_next_program;
use crate::shim::user_namespace::UserNamespace;
use crate::shim::write_private;

/// The file in a bundle with the [`ProcessIdentity`].
const IDENTITY_FILE: &str = "identity.json";

/// The identity of all processes that start in a container.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct ProcessIdentity {
    uid: u32,
    gid: u32,
    groups: Vec<u32>,
    /// With the prefix `CAP_`.
    capabilities: Vec<String>,
    seccomp: Option<SeccompProfile>,
    no_new_privileges: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    selinux_label: Option<String>,
}

/// An identity that a process can take on with little memory, since that counts towards its limit.
#[derive(Clone)]
pub(super) struct PreparedIdentity {
    identity: ProcessIdentity,
    capabilities: LinuxCapabilities,
    filter: Option<SeccompFilter>,
    user_namespace: Option<(RawFd, IdRange)>,
}

impl ProcessIdentity {
    pub(super) fn new(user: &ContainerUser, capabilities: Vec<String>, security: &ContainerSecurity) -> Self {
        ProcessIdentity {
            uid: user.uid,
            gid: user.gid,
            groups: user.groups.clone(),
            capabilities,
            seccomp: SeccompProfile::choose(security),
            no_new_privileges: security.no_new_privileges,
            selinux_label: security.selinux.as_ref().map(|labels| labels.process.clone()),
        }
    }

    /// Saves the identity for commands that run in the container later.
    pub(super) fn save(&self, bundle: &Path) -> io::Result<()> {
        write_private(&bundle.join(IDENTITY_FILE), &serde_json::to_vec(self)?)
    }

    pub(super) fn load(bundle: &Path) -> io::Result<ProcessIdentity> {
        Ok(serde_json::from_slice(&fs::read(bundle.join(IDENTITY_FILE))?)?)
    }

    /// Checks that a user namespace has all ids of the identity.
    pub(super) fn check_ids_are_mapped(&self) -> Result<(), String> {
        match [self.uid, self.gid].iter().chain(&self.groups).find(|id| **id >= IdRange::LENGTH) {
            Some(id) => Err(format!(
                "with hostUsers: false, user and group ids must be below {}, not {id}",
                IdRange::LENGTH
            )),
            None => Ok(()),
        }
    }

    /// The result refers to the namespace's descriptor, which must stay open.
    pub(super) fn prepare(self, user_namespace: Option<&UserNamespace>) -> io::Result<PreparedIdentity> {
        let names = &self.capabilities;
        // Unchecked keys: OCI capability sets.
        let sets = json!({ "bounding": names, "effective": names, "permitted": names });
        Ok(PreparedIdentity {
            capabilities: xebec_json::from_value(&sets)?,
            filter: self.seccomp.as_ref().map(|profile| profile.to_filter(names)).transpose()?,
            user_namespace: user_namespace.map(|namespace| (namespace.file.as_raw_fd(), namespace.ids)),
            identity: self,
        })
    }
}

impl PreparedIdentity {
    /// Gives the standard streams to the user, so that it can open /dev/stdout.
    pub(super) fn own_streams(&self) {
        let owner = self.identity.uid + self.user_namespace.map_or(0, |(_, ids)| ids.first);
        for fd in [stdio::stdin(), stdio::stdout(), stdio::stderr()] {
            let is_pipe =
                nix::sys::stat::fstat(fd).is_ok_and(|it| it.st_mode & libc::S_IFMT == libc::S_IFIFO);
            if is_pipe || unistd::isatty(fd) == Ok(true) {
                // The open descriptors work without this.
                let _ = unistd::fchown(fd, Some(Uid::from_raw(owner)), None);
            }
        }
    }

    /// Sets the label that the process gets with its program. /proc must still be open to it.
    pub(super) fn set_selinux_label(&self) -> Result<(), String> {
        let Some(label) = &self.identity.selinux_label else { return Ok(()) };
        label_next_program(label).map_err(|error| format!("SELinux label {label}: {error}"))
    }

    /// Enters the pod's user namespace. Returns whether there is one.
    pub(super) fn enter_user_namespace(&self) -> Result<bool, String> {
        let Some((namespace, _)) = self.user_namespace else { return Ok(false) };
        // SAFETY: this process has inherited the descriptor from the shim, and never closes it.
        let entered = setns(unsafe { BorrowedFd::borrow_raw(namespace) }, CloneFlags::CLONE_NEWUSER);
        entered.map(|()| true).map_err(|error| format!("user namespace: {error}"))
    }

    /// Drops every privilege that the identity does not have.
    pub(super) fn apply(&self) -> Result<(), String> {
        self.set_user()?;
        let load_filter = || {
            self.filter.iter().try_for_each(SeccompFilter::load).map_err(|error| format!("seccomp: {error}"))
        };
        if self.identity.no_new_privileges {
            prctl::set_no_new_privs().map_err(|errno| format!("no_new_privs: {errno}"))?;
            // The filter comes last, so that it only has to allow the calls of the program.
            self.drop_capabilities()?;
            return load_filter();
        }
        // Without no_new_privs, loading a filter needs a capability.
        load_filter()?;
        self.drop_capabilities().map_err(|cause| match self.filter {
            Some(SeccompFilter::Localhost(_)) => format!(
                "its seccomp profile may deny system calls that are needed to start it (set \
                 allowPrivilegeEscalation: false to apply the profile after them): {cause}"
            ),
            _ => cause,
        })
    }

    fn set_user(&self) -> Result<(), String> {
        let ProcessIdentity { uid, gid, groups, .. } = &self.identity;
        let groups: Vec<Gid> = groups.iter().copied().map(Gid::from_raw).collect();
        unistd::setgroups(&groups).map_err(|errno| format!("groups: {errno}"))?;
        let changed = create_syscall().set_id((*uid).into(), (*gid).into());
        changed.map_err(|error| format!("user: {error}"))?;
        if !self.has_ids(&groups).map_err(|errno| format!("checking the user: {errno}"))? {
            return Err(format!("the kernel did not change to user {uid} and group {gid}"));
        }
        // The shim reads the output, so the process ends with it. A change of user clears this setting.
        prctl::set_pdeathsig(Signal::SIGKILL).map_err(|errno| format!("parent death signal: {errno}"))
    }

    /// The kernel reports success for an id that means "unchanged". It keeps groups sorted, as ours are.
    fn has_ids(&self, groups: &[Gid]) -> nix::Result<bool> {
        let user = unistd::getresuid()?;
        let group = unistd::getresgid()?;
        Ok([user.real, user.effective, user.saved] == [Uid::from_raw(self.identity.uid); 3]
            && [group.real, group.effective, group.saved] == [Gid::from_raw(self.identity.gid); 3]
            && unistd::getgroups()? == groups)
    }

    fn drop_capabilities(&self) -> Result<(), String> {
        libcontainer::capabilities::drop_privileges(&self.capabilities, create_syscall().as_ref())
            .map_err(|error| format!("capabilities: {error}"))
    }
}
