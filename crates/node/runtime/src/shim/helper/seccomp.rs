//! The seccomp filter of a container: the default allow list, or a profile of the node.
//!
//! libseccomp needs longer for the hundreds of rules of an allow list than the rest of a container's start
//! takes. So it only names the calls here, and [`bpf`] builds the filter from their numbers.

mod allow_list;
mod bpf;

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeInclusive;

use libcontainer::oci_spec::runtime::LinuxSeccomp;
use libseccomp::{ScmpArch, ScmpSyscall};
use serde::{Deserialize, Serialize};
use xebec_json::Value;

use self::bpf::CallVerdict;
use crate::ContainerSecurity;

/// The newest call that the allow list knows. Later ones fail with ENOSYS, so that libraries fall back to
/// older calls.
const NEWEST_CALL: u32 = 466;
/// Allowed calls that libseccomp may not know, from `cachestat` to `removexattrat`. They have the same
/// numbers on all architectures.
const RECENT_CALLS: RangeInclusive<u32> = 451..=NEWEST_CALL;

const NAMESPACE_FLAGS: i32 = libc::CLONE_NEWNS
    | libc::CLONE_NEWCGROUP
    | libc::CLONE_NEWUTS
    | libc::CLONE_NEWIPC
    | libc::CLONE_NEWUSER
    | libc::CLONE_NEWPID
    | libc::CLONE_NEWNET;
/// Sockets that no namespace confines.
const DENIED_SOCKET_FAMILIES: &[u32] = &[libc::AF_ALG as u32, libc::AF_VSOCK as u32];
/// Linux and 32-bit Linux, each also with old version numbers, and the query.
const ALLOWED_PERSONALITIES: &[u32] = &[0, 8, 0x2_0000, 0x2_0008, u32::MAX];

/// A calling convention of the kernel.
struct SyscallAbi {
    arch: ScmpArch,
    /// The kernel's `AUDIT_ARCH_…`.
    audit_arch: u32,
    socket_call: u32,
    /// Allowed calls for which libseccomp returns no number.
    unnamed_calls: &'static [RangeInclusive<u32>],
}

/// The native convention, and that of 32-bit programs.
const ABIS: [SyscallAbi; 2] = if cfg!(target_arch = "aarch64") { ARM_ABIS } else { X86_ABIS };

const ARM_ABIS: [SyscallAbi; 2] = [
    SyscallAbi { arch: ScmpArch::Aarch64, audit_arch: 0xc000_00b7, socket_call: 198, unnamed_calls: &[] },
    SyscallAbi { arch: ScmpArch::Arm, audit_arch: 0x4000_0028, socket_call: 281, unnamed_calls: &[] },
];

#[expect(clippy::single_range_in_vec_init, reason = "a list of ranges")]
const X86_ABIS: [SyscallAbi; 2] = [
    // `uretprobe`.
    SyscallAbi {
        arch: ScmpArch::X8664,
        audit_arch: 0xc000_003e,
        socket_call: 41,
        unnamed_calls: &[335..=335],
    },
    // The calls of sockets and System V IPC, which libseccomp knows as parts of `socketcall` and `ipc`.
    SyscallAbi {
        arch: ScmpArch::X86,
        audit_arch: 0x4000_0003,
        socket_call: 359,
        unnamed_calls: &[337..=337, 345..=345, 360..=373, 393..=402],
    },
];

/// The profile that a container requests.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum SeccompProfile {
    Default,
    Localhost(Value),
}

/// A filter that is ready to be loaded.
#[derive(Clone)]
pub(in crate::shim) enum SeccompFilter {
    Default(Vec<libc::sock_filter>),
    Localhost(Box<LinuxSeccomp>),
}

impl SeccompProfile {
    /// The profile of a container. Privileged containers have none.
    pub(super) fn choose(security: &ContainerSecurity) -> Option<SeccompProfile> {
        let is_confined = !security.privileged && !security.seccomp_unconfined;
        is_confined.then(|| {
            security.seccomp_profile.clone().map_or(SeccompProfile::Default, SeccompProfile::Localhost)
        })
    }

    pub(super) fn to_filter(&self, capabilities: &[String]) -> serde_json::Result<SeccompFilter> {
        match self {
            SeccompProfile::Default => Ok(default_seccomp_filter(capabilities)),
            SeccompProfile::Localhost(profile) => {
                xebec_json::from_value(profile).map(SeccompFilter::Localhost)
            }
        }
    }
}

impl SeccompFilter {
    /// Applies the filter to this process. Requires SYS_ADMIN or no_new_privs.
    pub(in crate::shim) fn load(&self) -> io::Result<()> {
        match self {
            SeccompFilter::Default(program) => bpf::load(program),
            SeccompFilter::Localhost(profile) => {
                libcontainer::seccomp::initialize_seccomp(profile).map(drop).map_err(io::Error::other)
            }
        }
    }
}

/// The default filter for a process with these capabilities, named with the prefix `CAP_`.
pub(in crate::shim) fn default_seccomp_filter(capabilities: &[String]) -> SeccompFilter {
    SeccompFilter::Default(bpf::compile(
        &ABIS.each_ref().map(|abi| (abi.audit_arch, verdicts(abi, capabilities))),
    ))
}

/// The verdict of each call, by its number.
fn verdicts(abi: &SyscallAbi, capabilities: &[String]) -> BTreeMap<u32, CallVerdict> {
    let number = |name: &str| {
        u32::try_from(ScmpSyscall::from_name_by_arch(name, abi.arch).ok()?.as_raw_syscall()).ok()
    };
    let conditional = [
        (number("clone"), CallVerdict::AllowWithoutFlags(NAMESPACE_FLAGS as u32)),
        // Its flags are in memory, which a filter cannot read. Libraries fall back to `clone`.
        (number("clone3"), CallVerdict::Fail(libc::ENOSYS)),
        (number("personality"), CallVerdict::AllowOnly(ALLOWED_PERSONALITIES)),
        (Some(abi.socket_call), CallVerdict::AllowExcept(DENIED_SOCKET_FAMILIES)),
    ];
    let mut listed =
        BTreeMap::from_iter((0..=NEWEST_CALL).map(|number| (number, CallVerdict::Fail(libc::EPERM))));
    listed.extend(conditional.into_iter().filter_map(|(number, verdict)| Some((number?, verdict))));
    let unnamed = abi.unnamed_calls.iter().cloned().flatten().chain(RECENT_CALLS);
    let allowed = allow_list::allowed_calls(capabilities).filter_map(number).chain(unnamed);
    listed.extend(allowed.map(|number| (number, CallVerdict::Allow)));
    listed
}

#[cfg(test)]
mod tests;
