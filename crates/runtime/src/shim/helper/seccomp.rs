//! The default seccomp profile.
//!
//! It lists the denied system calls, while Docker's profile lists the allowed ones. Both deny the
//! same calls. The short list results in a short filter, which runs for every system call and loads
//! in a tenth of the time. Calls that a capability of the container permits are allowed.

use serde_json::{Value, json};

use super::capabilities::GrantedCapabilities;
use crate::ContainerSecurity;

/// The annotation with a profile that is loaded immediately before the program is executed. Such a
/// profile only has to allow the calls of the program itself.
pub(super) const LATE_PROFILE_ANNOTATION: &str = "xebec.seccomp";

/// Denied system calls, unless the container has the capability.
const DENIED_SYSCALLS: [(&str, &[&str]); 10] = [
    (
        "SYS_ADMIN",
        &[
            "bpf",
            "fanotify_init",
            "fsconfig",
            "fsmount",
            "fsopen",
            "fspick",
            "lookup_dcookie",
            "mount",
            "mount_setattr",
            "move_mount",
            "open_tree",
            "perf_event_open",
            "pivot_root",
            "quotactl",
            "quotactl_fd",
            "setdomainname",
            "sethostname",
            "setns",
            "swapoff",
            "swapon",
            "umount",
            "umount2",
            "unshare",
            "nfsservctl",
            "uselib",
            "userfaultfd",
            "vm86",
            "vm86old",
            "ustat",
            "sysfs",
        ],
    ),
    ("SYS_MODULE", &["create_module", "delete_module", "finit_module", "init_module", "query_module"]),
    ("SYS_BOOT", &["kexec_file_load", "kexec_load", "reboot"]),
    ("SYS_TIME", &["adjtimex", "clock_adjtime", "clock_settime", "settimeofday", "stime"]),
    ("SYS_RAWIO", &["ioperm", "iopl"]),
    ("SYS_PACCT", &["acct"]),
    ("SYS_NICE", &["mbind", "migrate_pages", "move_pages", "set_mempolicy"]),
    ("SYSLOG", &["syslog"]),
    ("DAC_READ_SEARCH", &["open_by_handle_at"]),
    ("", &["add_key", "keyctl", "request_key", "io_uring_setup", "io_uring_enter", "io_uring_register"]),
];

/// The flags of `clone` that create namespaces.
const NAMESPACE_FLAGS: [u64; 8] =
    [0x0000_0080, 0x0002_0000, 0x0200_0000, 0x0400_0000, 0x0800_0000, 0x1000_0000, 0x2000_0000, 0x4000_0000];

/// Returns the seccomp profile of a container: the one from the node that it requests, or the
/// default. Privileged containers have none.
pub(super) fn choose(security: &ContainerSecurity, granted: &GrantedCapabilities) -> Option<Value> {
    if security.privileged || security.seccomp_unconfined {
        return None;
    }
    Some(security.seccomp_profile.clone().unwrap_or_else(|| default_profile(granted)))
}

fn default_profile(granted: &GrantedCapabilities) -> Value {
    let refused: Vec<&str> = DENIED_SYSCALLS
        .iter()
        .filter(|(capability, _)| capability.is_empty() || !granted.has(capability))
        .flat_map(|(_, calls)| calls.iter().copied())
        .collect();
    let mut rules = vec![json!({ "names": refused, "action": "SCMP_ACT_ERRNO", "errnoRet": libc::EPERM })];
    if !granted.has("SYS_ADMIN") {
        for flag in NAMESPACE_FLAGS {
            rules.push(json!({
                "names": ["clone"],
                "action": "SCMP_ACT_ERRNO",
                "errnoRet": libc::EPERM,
                "args": [{ "index": 0, "value": flag, "valueTwo": flag, "op": "SCMP_CMP_MASKED_EQ" }],
            }));
        }
        // The flags of `clone3` are in memory, which a filter cannot read. Libraries fall back to
        // `clone`.
        rules.push(json!({ "names": ["clone3"], "action": "SCMP_ACT_ERRNO", "errnoRet": libc::ENOSYS }));
    }
    json!({
        "defaultAction": "SCMP_ACT_ALLOW",
        "architectures": ["SCMP_ARCH_X86_64", "SCMP_ARCH_X86", "SCMP_ARCH_X32"],
        "syscalls": rules,
    })
}
