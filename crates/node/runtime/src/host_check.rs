//! Finds out what a host lacks for pods, by trying each feature of the kernel. A kernel's configuration would not
//! tell whether its modules are installed. The trials run in namespaces of their own, and leave nothing behind.

mod container_trial;

use std::fs;
use std::path::Path;

use nix::sched::{CloneFlags, unshare};
use rtnetlink::{LinkVeth, LinkVxlan};
use xebec_apimachinery::ip::IpFamily;
use xebec_netlink::NetlinkError;
use xebec_netlink::nftables::expression::{Expressions, Header, R0};
use xebec_netlink::nftables::{Chain, Family, Hook, NftTable, NftTransaction, matches};

pub use self::container_trial::check_container;
use crate::cgroup::{CgroupHierarchies, explain_missing_controller};
use crate::mount_api::read_only_clone;
use crate::{RuntimeError, check_overlay_support, network};

/// The controllers without which a pod's limits have no effect.
const CONTROLLERS: [&str; 3] = ["cpu", "memory", "pids"];
const NEEDS_REAL_ROOT: &str = "if this host is a container, make it privileged or use a virtual machine";

/// The result of one trial.
#[derive(Debug, PartialEq, Eq)]
pub struct HostFinding {
    /// What was tried.
    pub subject: String,
    /// What is wrong, with the cure.
    pub problem: Option<String>,
}

impl HostFinding {
    /// The finding for the outcome of a trial.
    pub fn new<T>(subject: impl Into<String>, outcome: Result<T, impl ToString>) -> Self {
        Self { subject: subject.into(), problem: outcome.err().map(|error| error.to_string()) }
    }

    fn for_module(module: &str, outcome: Result<(), impl std::fmt::Display>) -> Self {
        let explain =
            |error| format!("{error}: install this kernel's extra modules, and run `modprobe {module}`");
        Self::new(format!("module {module}"), outcome.map_err(explain))
    }
}

/// Tries everything that a node needs of the kernel. It needs root. `data_dir` is absolute, and need not exist.
pub fn check_kernel(data_dir: &Path) -> Vec<HostFinding> {
    let mut findings = check_cgroups();
    let seccomp =
        fs::metadata("/proc/sys/kernel/seccomp").map_err(|_| "use a kernel with CONFIG_SECCOMP_FILTER");
    findings.push(HostFinding::new("kernel version", check_mount_calls()));
    findings.push(HostFinding::new("seccomp", seccomp));
    findings.push(HostFinding::new("overlayfs", try_overlay(data_dir)));
    match std::thread::spawn(try_network).join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)) {
        Ok(modules) => findings.extend(modules),
        failed => findings.push(HostFinding::new("network namespaces", failed)),
    }
    findings
}

/// Whether the kernel has `mount_setattr`, without which libcontainer starts no container.
pub fn check_mount_calls() -> Result<(), RuntimeError> {
    match read_only_clone(c"/dev/null") {
        Err(error) if error.raw_os_error() == Some(libc::ENOSYS) => Err(RuntimeError::Invalid(
            "containers need Linux 5.12 or later: on Debian 11, install a kernel of the series 6.1".into(),
        )),
        _ => Ok(()),
    }
}

/// Whether the host can enforce the limits of pods.
pub fn check_cgroups() -> Vec<HostFinding> {
    let available = CgroupHierarchies::detect().controllers();
    let check = |name| available.get(name).ok_or_else(|| explain_missing_controller(name));
    CONTROLLERS.map(|name| HostFinding::new(format!("cgroup {name}"), check(name))).into()
}

/// A folder on the file system of `data_dir`.
fn trial_folder(data_dir: &Path) -> Result<tempfile::TempDir, String> {
    let existing = data_dir.ancestors().find(|folder| folder.exists()).unwrap_or(data_dir);
    tempfile::tempdir_in(existing).map_err(|error| format!("{error}: choose another data_dir"))
}

fn try_overlay(data_dir: &Path) -> Result<(), String> {
    let trial = trial_folder(data_dir)?;
    check_overlay_support(trial.path()).map_err(|error| error.to_string())
}

/// Moves the calling thread to a new network namespace.
fn try_network() -> std::io::Result<Vec<HostFinding>> {
    unshare(CloneFlags::CLONE_NEWNET)?;
    let mut findings = Vec::new();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let (handle, _connection) =
        runtime.block_on(async { network::connect() }).map_err(std::io::Error::other)?;
    for (module, link) in
        [("veth", LinkVeth::new("a", "b").build()), ("vxlan", LinkVxlan::new("c", 1).build())]
    {
        findings.push(HostFinding::for_module(module, runtime.block_on(handle.link().add(link).execute())));
    }
    findings.extend(try_rules());
    Ok(findings)
}

fn try_rules() -> impl IntoIterator<Item = HostFinding> {
    let rule = || matches::transport(IpFamily::V4, libc::IPPROTO_TCP as u8);
    let socket = ([127, 0, 0, 1], 1).into();
    let trials: [(&str, &str, Hook, Expressions); 8] = [
        ("nf_tables", "filter", Hook::Input, rule().accept()),
        ("nft_ct", "filter", Hook::Input, rule().established_or_related()),
        ("nft_reject_inet", "filter", Hook::Input, rule().reject_with_reset()),
        ("nft_fib_inet", "filter", Hook::Prerouting, rule().destination_type(R0)),
        ("nft_socket", "filter", Hook::Prerouting, rule().socket_is_transparent(R0)),
        ("nft_tproxy", "filter", Hook::Prerouting, rule().tproxy(socket)),
        ("nft_nat", "nat", Hook::Prerouting, rule().dnat(socket)),
        ("nft_masq", "nat", Hook::Postrouting, rule().masquerade()),
    ];
    let modules =
        trials.map(|(module, kind, hook, rule)| HostFinding::for_module(module, try_rule(kind, hook, rule)));
    let rewrite = rule().payload(Header::Transport, 0, 2, R0).set_payload(Header::Transport, 0, 2, None);
    let rewritten =
        try_rule("filter", Hook::Output, rewrite).map_err(|error| format!("{error}: {NEEDS_REAL_ROOT}"));
    modules.into_iter().chain([HostFinding::new("rewriting packets", rewritten)])
}

fn try_rule(kind: &'static str, hook: Hook, rule: Expressions) -> Result<(), NetlinkError> {
    let mut transaction = NftTransaction::new(NftTable { family: Family::Inet, name: "trial" });
    transaction.replace_table(&[Chain { name: "trial", kind, hook, priority: 0 }]);
    transaction.append_rule("trial", &rule.into_attributes());
    transaction.commit()
}
