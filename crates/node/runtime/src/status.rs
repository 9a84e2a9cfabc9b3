//! The state of sandboxes, containers and images.

use std::net::IpAddr;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::SandboxSpec;
use crate::image::ImageAudience;

/// A sandbox and its containers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sandbox {
    /// The pod's uid.
    pub pod_uid: String,
    /// The pod's namespace.
    pub namespace: String,
    /// The pod's name.
    pub name: String,
    /// The pod's addresses. Empty with `hostNetwork`.
    pub ips: Vec<IpAddr>,
    /// The shim's process id.
    pub pid: u32,
    /// Whether the shim is running. A dead sandbox must be removed before the pod can run again.
    pub alive: bool,
    /// Whether all resources were released. Only the record is left.
    pub stopped: bool,
    /// Whether the shim is older than the previous release. It may refuse to start containers, so the pod needs a
    /// new sandbox.
    pub has_outdated_shim: bool,
    /// The SELinux level of the pod, if its containers get labels.
    pub selinux_level: Option<String>,
    /// All containers that were started and not removed, in the order in which they started.
    pub containers: Vec<ContainerState>,
}

impl Sandbox {
    /// A sandbox without containers.
    pub(crate) fn new(spec: &SandboxSpec, ips: Vec<IpAddr>, pid: u32, alive: bool) -> Sandbox {
        Sandbox {
            pod_uid: spec.pod_uid.clone(),
            namespace: spec.namespace.clone(),
            name: spec.name.clone(),
            ips,
            pid,
            alive,
            stopped: false,
            has_outdated_shim: false,
            selinux_level: spec.selinux_level.clone(),
            containers: Vec::new(),
        }
    }
}

/// One container of a sandbox.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainerState {
    /// Its id, as in [`crate::ContainerSpec`].
    pub id: String,
    /// The image name as requested.
    pub image: String,
    /// `REGISTRY/REPOSITORY@sha256:…` with the digest that the registry has. For an imported image, the
    /// digest of the manifest alone.
    #[serde(rename = "image_digest")]
    pub image_id: String,
    /// The id of its main process in the host's PID namespace. 0 after the exit.
    pub pid: u32,
    /// When its command started.
    pub started_at: Timestamp,
    /// Whether it is running or has exited.
    pub phase: ContainerPhase,
}

/// Whether a container is running or has exited.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ContainerPhase {
    /// It is running.
    Running,
    /// It has exited.
    Exited {
        /// The exit code. 128 plus the signal number after a signal.
        code: i32,
        /// The signal that ended it.
        signal: Option<i32>,
        /// When it exited.
        finished_at: Timestamp,
        /// Whether the kernel killed a process because of the memory limit.
        oom_killed: bool,
    },
}

/// An image on this node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageInfo {
    /// Its normalized names, sorted.
    pub names: Vec<String>,
    /// The digest of its manifest, `sha256:…`.
    pub digest: String,
    /// Its compressed size in bytes.
    pub size_bytes: u64,
    /// Whether it was imported. Pulls do not replace such an image, and garbage collection keeps it.
    pub pinned: bool,
    /// Whose pods may run it without a word from its registry.
    pub audience: ImageAudience,
    /// When it was last stored, pulled or used by a pod.
    pub last_used: Option<Timestamp>,
}
