//! Turns the shim's process into the sandbox: creates its namespaces, hostname, loopback interface,
//! shared memory and files.
//!
//! The namespaces exist as long as the shim or one of its containers. The mounts are removed with
//! the mount namespace.
#![allow(unsafe_code, reason = "bringing an interface up needs an ioctl")]

use std::fmt::Write as _;
use std::fs;
use std::io;
use std::net::IpAddr;
use std::os::fd::AsRawFd;
use std::path::Path;

use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::prctl;

use super::pod_init::{self, PodInit};
use super::protocol::ShimConfig;
use super::sysctl;
use super::user_namespace::UserNamespace;
use crate::SandboxSpec;
use crate::cgroup::{self, CgroupHierarchies};
use crate::mount_api::make_slave;

/// The namespaces that containers join without inheriting them from the shim.
pub(super) struct SandboxNamespaces {
    pub(super) user: Option<UserNamespace>,
    /// The first process of the PID namespace, if the containers share one.
    pub(super) pod_init: Option<PodInit>,
}

/// Turns this process into the sandbox. Adds a warning for each setting that the host does not
/// permit.
pub(super) fn enter(config: &ShimConfig, warnings: &mut Vec<String>) -> io::Result<SandboxNamespaces> {
    let spec = &config.spec;
    with_context("creating namespaces", unshare(CloneFlags::CLONE_NEWNS))?;
    // Mounts of the host still propagate to the sandbox, but not the reverse.
    with_context("detaching mounts", make_slave(Path::new("/")))?;
    let user = create_namespaces(config)?;
    if !spec.host_ipc {
        mount_shared_memory(config)?;
    }
    for dir in &spec.memory_dirs {
        mount_tmpfs(dir)?;
    }
    write_files(config)?;
    cgroup::mount_missing()
        .map_err(|error| io::Error::new(error.kind(), format!("mounting cgroups: {error}")))?;
    let hierarchies = CgroupHierarchies::detect();
    warnings.extend(hierarchies.create(&config.cgroup, &spec.resources));
    let pod_init = (spec.share_pid_namespace && !spec.host_pid).then(PodInit::spawn).transpose()?;
    if let Some(init) = &pod_init {
        hierarchies.add_process(&config.container_cgroup(pod_init::CGROUP), init.pid)?;
    }
    Ok(SandboxNamespaces { user, pod_init })
}

/// Moves this process into the pod's network, UTS and IPC namespaces.
fn create_namespaces(config: &ShimConfig) -> io::Result<Option<UserNamespace>> {
    let spec = &config.spec;
    if let Some(ids) = config.id_range {
        return UserNamespace::create(ids, || configure_namespaces(spec)).map(Some);
    }
    let mut flags = CloneFlags::empty();
    flags.set(CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWUTS, !spec.host_network);
    flags.set(CloneFlags::CLONE_NEWIPC, !spec.host_ipc);
    with_context("creating namespaces", unshare(flags))?;
    configure_namespaces(spec).map(|()| None)
}

fn configure_namespaces(spec: &SandboxSpec) -> io::Result<()> {
    if !spec.host_network {
        with_context("setting the host name", nix::unistd::sethostname(spec.kernel_hostname()))?;
        loopback_up()?;
        set_network_defaults(spec);
    }
    spec.sysctls.iter().try_for_each(|(name, value)| sysctl::set(name, value))
}

fn with_context<T>(operation: &str, result: nix::Result<T>) -> io::Result<T> {
    result.map_err(|errno| {
        io::Error::new(io::Error::from(errno).kind(), format!("{operation}: {}", errno.desc()))
    })
}

fn loopback_up() -> io::Result<()> {
    let socket = std::net::UdpSocket::bind("0.0.0.0:0")?;
    // SAFETY: ifreq is plain data for which all zeroes is valid; it outlives the call.
    unsafe {
        let mut request: libc::ifreq = std::mem::zeroed();
        request.ifr_name[0] = b'l' as libc::c_char;
        request.ifr_name[1] = b'o' as libc::c_char;
        request.ifr_ifru.ifru_flags = (libc::IFF_UP | libc::IFF_RUNNING) as i16;
        if libc::ioctl(socket.as_raw_fd(), libc::SIOCSIFFLAGS, &request) != 0 {
            return Err(io::Error::last_os_error());
        }
    }
    Ok(())
}

/// The defaults of containerd and Docker: every user may bind low ports and use ping within the
/// pod's network.
fn set_network_defaults(spec: &SandboxSpec) {
    let all_groups = if spec.user_namespace { "0 65535" } else { "0 2147483647" };
    for (name, value) in [("ip_unprivileged_port_start", "0"), ("ping_group_range", all_groups)] {
        // Older kernels lack these settings.
        let _ = fs::write(format!("/proc/sys/net/ipv4/{name}"), value);
    }
}

/// Mounts /dev/shm, which the containers of the pod share.
fn mount_shared_memory(config: &ShimConfig) -> io::Result<()> {
    let target = config.run_dir.join("shm");
    fs::create_dir_all(&target)?;
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
    with_context(
        "mounting /dev/shm",
        mount(Some("shm"), &target, Some("tmpfs"), flags, Some("mode=1777,size=65536k")),
    )
}

/// Mounts a tmpfs, without swap if the kernel supports it.
fn mount_tmpfs(dir: &Path) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
    let mount = |options: &str| mount(Some("tmpfs"), dir, Some("tmpfs"), flags, Some(options));
    with_context("mounting a tmpfs", mount("mode=755,noswap").or_else(|_| mount("mode=755")))
}

/// The pod's host name, or the node's with `hostNetwork`.
pub(super) fn current_hostname() -> io::Result<String> {
    Ok(nix::unistd::gethostname()?.to_string_lossy().into_owned())
}

fn write_files(config: &ShimConfig) -> io::Result<()> {
    let spec = &config.spec;
    let hosts = fs::read_to_string("/etc/hosts").unwrap_or_default();
    let files = [
        ("hosts", hosts_file(spec, &config.ips, &hosts)),
        ("hostname", format!("{}\n", current_hostname()?)),
        ("resolv.conf", spec.resolv_conf.clone().unwrap_or_else(crate::host_resolv_conf)),
    ];
    for (name, content) in files {
        let path = config.run_dir.join(name);
        fs::write(&path, content)?;
        if let Some(ids) = config.id_range {
            std::os::unix::fs::chown(path, Some(ids.first), Some(ids.first))?;
        }
    }
    Ok(())
}

/// The content of /etc/hosts, identical to the kubelet's. With `hostNetwork`, it is based on the
/// host's file.
fn hosts_file(spec: &SandboxSpec, ips: &[IpAddr], host: &str) -> String {
    let mut text = String::new();
    if spec.host_network {
        text.push_str("# Kubernetes-managed hosts file (host network).\n");
        text.push_str(host);
    } else {
        text.push_str("# Kubernetes-managed hosts file.\n");
        text.push_str("127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n");
        text.push_str("fe00::0\tip6-localnet\nfe00::0\tip6-mcastprefix\n");
        text.push_str("fe00::1\tip6-allnodes\nfe00::2\tip6-allrouters\n");
        for ip in ips {
            let names = match &spec.fqdn {
                Some(fqdn) => format!("{fqdn}\t{}", spec.hostname),
                None => spec.hostname.clone(),
            };
            // Writing into a String cannot fail.
            let _ = writeln!(text, "{ip}\t{names}");
        }
    }
    if !spec.host_aliases.is_empty() {
        text.push_str("\n# Entries added by HostAliases.\n");
    }
    for alias in &spec.host_aliases {
        // As above.
        let _ = writeln!(text, "{}\t{}", alias.ip, alias.names.join("\t"));
    }
    text
}

/// Makes this process a session leader and the subreaper of its descendants, and lowers its OOM
/// score. Returns a warning if the host does not permit the latter.
pub(super) fn become_subreaper() -> io::Result<Vec<String>> {
    with_context("setsid", nix::unistd::setsid())?;
    prctl::set_child_subreaper(true)?;
    // The name only appears in lists of processes.
    let _ = prctl::set_name(c"xebec-shim");
    nix::sys::stat::umask(nix::sys::stat::Mode::from_bits_truncate(0o022));
    // Requires CAP_SYS_RESOURCE. Without it, the shim has the default OOM score.
    let refused = fs::write("/proc/self/oom_score_adj", "-998").err();
    Ok(refused.map(|error| format!("oom_score_adj of shims: {error}")).into_iter().collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::HostAlias;
    use expect_test::expect;

    #[test]
    fn hosts_files_are_as_the_kubelet_writes_them() {
        let mut spec = SandboxSpec {
            hostname: "web-0".into(),
            fqdn: Some("web-0.web.default.svc.cluster.local".into()),
            host_aliases: vec![HostAlias { ip: "10.0.0.1".into(), names: vec!["a".into(), "b".into()] }],
            ..SandboxSpec::default()
        };
        let own = hosts_file(&spec, &["10.42.0.7".parse().expect("an address")], "");
        spec.host_network = true;
        let host = hosts_file(&spec, &[], "127.0.0.1 localhost\n");
        expect![[r#"
            # Kubernetes-managed hosts file.
            127.0.0.1	localhost
            ::1	localhost ip6-localhost ip6-loopback
            fe00::0	ip6-localnet
            fe00::0	ip6-mcastprefix
            fe00::1	ip6-allnodes
            fe00::2	ip6-allrouters
            10.42.0.7	web-0.web.default.svc.cluster.local	web-0

            # Entries added by HostAliases.
            10.0.0.1	a	b
            ---
            # Kubernetes-managed hosts file (host network).
            127.0.0.1 localhost

            # Entries added by HostAliases.
            10.0.0.1	a	b
        "#]]
        .assert_eq(&format!("{own}---\n{host}"));
    }
}
