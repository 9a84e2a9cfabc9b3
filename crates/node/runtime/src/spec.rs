//! The specs of sandboxes and containers. They contain only values: the agent has resolved all
//! references.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

/// The highest id of a user or a group, as in Kubernetes and containerd.
pub const MAX_ID: u32 = i32::MAX as u32;

/// A pod's sandbox: its namespaces, address and files in /etc.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SandboxSpec {
    /// The pod's uid, which identifies the sandbox.
    pub pod_uid: String,
    /// The pod's namespace.
    pub namespace: String,
    /// The pod's name.
    pub name: String,
    /// The hostname, at most 63 bytes. Ignored with `host_network`.
    pub hostname: String,
    /// The fully qualified name (`host.subdomain.ns.svc.cluster.local`), if the pod has a
    /// subdomain.
    pub fqdn: Option<String>,
    /// Use the host's network namespace. The pod gets no address.
    pub host_network: bool,
    /// Use the host's PID namespace.
    pub host_pid: bool,
    /// Use the host's IPC namespace.
    pub host_ipc: bool,
    /// Give all containers one PID namespace. Ignored with `host_pid`.
    pub share_pid_namespace: bool,
    /// Run the containers in a user namespace, with a range of the host's ids that no other pod has.
    pub user_namespace: bool,
    /// Use `fqdn` as the kernel's host name, if it is set.
    pub hostname_as_fqdn: bool,
    /// Additional entries for /etc/hosts.
    pub host_aliases: Vec<HostAlias>,
    /// The content of /etc/resolv.conf. Defaults to the host's (see [`crate::host_resolv_conf`]).
    pub resolv_conf: Option<String>,
    /// The resource limits of the whole pod, if they can be computed.
    pub resources: Resources,
    /// The directory for container logs. Created if it is missing.
    pub log_dir: PathBuf,
    /// Directories to mount as a private tmpfs of this pod, for data that must not be written to
    /// disk. Access them through [`crate::Runtime::pod_root`].
    pub memory_dirs: Vec<PathBuf>,
    /// Sysctls of the pod's own namespaces, such as `net.ipv4.tcp_rmem`, with their values.
    pub sysctls: Vec<(String, String)>,
    /// The SELinux level of the pod, if its containers get labels. The runtime replaces an empty one with a level
    /// that no other pod has.
    pub selinux_level: Option<String>,
    /// How long containers may take to exit if the shim itself gets SIGTERM.
    pub termination_grace_seconds: u64,
}

impl SandboxSpec {
    /// The name that `hostname` prints in the pod.
    pub(crate) fn kernel_hostname(&self) -> &str {
        match &self.fqdn {
            Some(fqdn) if self.hostname_as_fqdn => fqdn,
            _ => &self.hostname,
        }
    }
}

/// An entry of /etc/hosts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostAlias {
    /// The address.
    pub ip: String,
    /// Its names.
    pub names: Vec<String>,
}

/// One container of a sandbox.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ContainerSpec {
    /// Unique in the pod, usually `<container name>-<attempt>`. Letters, digits, `-`, `_` and `.`
    /// only.
    pub id: String,
    /// The image name as in the pod's manifest.
    pub image: String,
    /// Replaces the image's entrypoint and cmd.
    pub command: Vec<String>,
    /// Replaces the image's cmd.
    pub args: Vec<String>,
    /// Replaces the image's working directory.
    pub working_dir: Option<String>,
    /// Environment variables in addition to the image's. Later ones override earlier ones.
    pub env: Vec<(String, String)>,
    /// The mounts, in any order. Of two with the same target, the later one counts.
    pub mounts: Vec<Mount>,
    /// The cgroup limits.
    pub resources: Resources,
    /// The user and privileges.
    pub security: ContainerSecurity,
    /// The log file in CRI format. Its directory is created if it is missing.
    pub log_path: PathBuf,
    /// Allocate a terminal. Its output is logged as stdout.
    pub tty: bool,
    /// Keep stdin open for `attach`. Otherwise, stdin is empty.
    pub stdin: bool,
    /// Close stdin when the first attached client disconnects.
    pub stdin_once: bool,
    /// Replaces the image's stop signal; see [`crate::parse_signal`].
    pub stop_signal: Option<i32>,
    /// The id of a running container of the pod whose PID namespace this one joins.
    pub pid_namespace_of: Option<String>,
    /// The devices of the host that the container can use.
    pub devices: Vec<BlockDevice>,
    /// Programs of the host that run while the container is created, in order.
    pub hooks: Vec<ContainerHook>,
    /// Replaces the default rotation of the log.
    pub log_rotation: Option<LogRotation>,
}

impl ContainerSpec {
    /// The names of the images that the container mounts.
    pub(crate) fn volume_images(&self) -> impl Iterator<Item = &str> {
        self.mounts.iter().filter_map(|mount| match &mount.source {
            MountSource::Image { image, .. } => Some(image.as_str()),
            _ => None,
        })
    }
}

/// A device of the host in a container. Character devices work too.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlockDevice {
    /// The device file on the host, or a link to it.
    pub host_path: PathBuf,
    /// The absolute path in the container.
    pub container_path: PathBuf,
    /// Deny writes.
    pub read_only: bool,
}

/// A hook of the OCI runtime specification. The container does not start if it fails.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainerHook {
    /// When it runs: one of [`ContainerHook::STAGES`].
    pub stage: String,
    /// The program on the host.
    pub path: PathBuf,
    /// Its arguments, beginning with its name.
    pub args: Vec<String>,
    /// Its whole environment, as `NAME=value`.
    pub env: Vec<String>,
    /// When it is killed.
    pub timeout_seconds: Option<u32>,
}

impl ContainerHook {
    /// The supported stages. `startContainer` is missing because it would run a program of the image before the
    /// container is confined, and `poststop` because nothing is left to run it after a shim has died.
    pub const STAGES: [&str; 4] = ["prestart", "createRuntime", "createContainer", "poststart"];
}

/// When a container's log starts a new file. The older files are `<log>.1`, the newest, to
/// `<log>.<max_files - 1>`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogRotation {
    /// The size above which a new file is started.
    pub max_file_bytes: u64,
    /// The number of files, including the current one. At least two are kept.
    pub max_files: u32,
}

impl Default for LogRotation {
    fn default() -> LogRotation {
        LogRotation { max_file_bytes: 10 << 20, max_files: 2 }
    }
}

/// One mount of a container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mount {
    /// The source.
    pub source: MountSource,
    /// The absolute path in the container. Created if the image does not have it.
    pub target: PathBuf,
    /// Mount read-only.
    pub read_only: bool,
    /// Propagate later mounts of the host below the source (`HostToContainer`).
    pub propagate: bool,
    /// Also propagate the container's mounts to the host (`Bidirectional`). The source must be on a
    /// shared mount.
    #[serde(default)]
    pub bidirectional: bool,
    /// Also make mounts below the source read-only.
    #[serde(default)]
    pub recursive_read_only: bool,
    /// Restrictions of the mount: `noexec`, `nodev` and `nosuid`.
    #[serde(default)]
    pub bind_options: Vec<String>,
    /// Give the source's files the container's SELinux label, if it has one.
    #[serde(default)]
    pub relabel: bool,
    /// Create the mount points of other mounts in the source, even if this one is read-only.
    #[serde(default)]
    pub takes_mount_points: bool,
}

impl Mount {
    /// Creates a mount without propagation and recursive read-only. A relative target starts at the root.
    pub fn from_source(source: MountSource, target: impl Into<PathBuf>, read_only: bool) -> Mount {
        let target = Path::new("/").join(target.into());
        Mount {
            source,
            target,
            read_only,
            propagate: false,
            bidirectional: false,
            recursive_read_only: false,
            bind_options: Vec::new(),
            relabel: false,
            takes_mount_points: false,
        }
    }

    /// Creates a bind mount of a file or directory of the host.
    pub fn bind(source: impl Into<PathBuf>, target: impl Into<PathBuf>, read_only: bool) -> Mount {
        Mount::from_source(MountSource::Bind(source.into()), target, read_only)
    }
}

/// The source of a mount.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum MountSource {
    /// An existing file or directory of the host.
    Bind(PathBuf),
    /// A subpath of a volume. Containers can change its content, so links are resolved at the start
    /// and must not lead outside the volume. Missing directories are created with the permissions
    /// of the volume.
    Below {
        /// The volume's directory on the host.
        volume: PathBuf,
        /// The path within the volume. It may contain secrets, and must not appear in messages.
        path: PathBuf,
        /// The path for messages, as in the pod's manifest.
        written: String,
    },
    /// The files of an image on this node, always read-only.
    Image {
        /// The image name as in the pod's manifest.
        image: String,
        /// An existing path within the image. Defaults to its root.
        sub_path: Option<PathBuf>,
    },
    /// A tmpfs for this container only.
    Tmpfs {
        /// The size limit in bytes.
        size_bytes: Option<u64>,
    },
}

/// cgroup limits. Absent values are not limited.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Resources {
    /// The CPU request in millicores, which is the weight under contention.
    pub cpu_request_millis: Option<u64>,
    /// The CPU limit in millicores, applied as a quota per 100 ms.
    pub cpu_limit_millis: Option<u64>,
    /// The memory limit in bytes. A container that exceeds it is killed.
    pub memory_limit_bytes: Option<u64>,
    /// The maximum number of processes and threads.
    pub pids_limit: Option<u64>,
    /// The OOM score adjustment. Ignored if the host does not permit the value.
    pub oom_score_adj: Option<i32>,
    /// The CPUs that a container may run on, such as `0-2,5`. Ignored for a whole pod.
    pub cpuset: Option<String>,
    /// The limits of huge pages, one for each page size.
    pub huge_pages: Vec<HugePageLimit>,
}

/// The limit of huge pages of one size.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HugePageLimit {
    /// The size of a page.
    pub page_size_bytes: u64,
    /// The total size of the pages.
    pub limit_bytes: u64,
}

impl HugePageLimit {
    /// The page size as the kernel names it, such as `2MB`.
    pub(crate) fn page_size_name(self) -> String {
        match self.page_size_bytes {
            bytes if bytes >= 1 << 30 => format!("{}GB", bytes >> 30),
            bytes if bytes >= 1 << 20 => format!("{}MB", bytes >> 20),
            bytes => format!("{}KB", bytes >> 10),
        }
    }
}

/// The user and privileges of a container.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ContainerSecurity {
    /// All capabilities and devices, no masked paths, no seccomp profile.
    pub privileged: bool,
    /// Replaces the image's user.
    pub run_as_user: Option<u32>,
    /// Replaces the user's primary group.
    pub run_as_group: Option<u32>,
    /// Reject uid 0.
    pub run_as_non_root: bool,
    /// Supplementary groups (`supplementalGroups` and `fsGroup`).
    pub supplemental_groups: Vec<u32>,
    /// Mount the root file system read-only.
    pub read_only_root: bool,
    /// Capabilities to add to the default set, without `CAP_`. `ALL` adds all.
    pub add_capabilities: Vec<String>,
    /// Capabilities to drop, without `CAP_`. `ALL` drops all.
    pub drop_capabilities: Vec<String>,
    /// Set no_new_privs (`allowPrivilegeEscalation: false`).
    pub no_new_privileges: bool,
    /// Disable the default seccomp profile.
    pub seccomp_unconfined: bool,
    /// Replaces the default seccomp profile; see [`crate::read_seccomp_profile`].
    pub seccomp_profile: Option<xebec_json::Value>,
    /// Ignore groups in the image's /etc/group (`supplementalGroupsPolicy: Strict`).
    pub only_given_groups: bool,
    /// No masked or read-only paths in /proc and /sys (`procMount: Unmasked`).
    pub unmasked_proc: bool,
    /// Confine the container with AppArmor. It does not start if the host cannot.
    pub app_armor: Option<AppArmorProfile>,
    /// Confine the container with SELinux. It does not start if the host cannot.
    pub selinux: Option<SelinuxLabels>,
}

impl ContainerSecurity {
    /// The SELinux label of the container's files.
    pub(crate) fn file_label(&self) -> Option<&str> {
        self.selinux.as_ref().map(|labels| labels.file.as_str())
    }
}

/// The SELinux labels of a container, each as `user:role:type:level`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SelinuxLabels {
    /// The label of its processes.
    pub process: String,
    /// The label of its root, its own file systems, and the mounts with [`Mount::relabel`].
    pub file: String,
}

/// The AppArmor profile of a container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AppArmorProfile {
    /// The runtime's own profile, which it loads when it is first needed.
    RuntimeDefault,
    /// The name of a profile that is loaded on the host.
    Localhost(String),
}
