//! The container runtime of a node. It does all that a container engine and a CNI plugin would do: image pulls and the
//! image store, sandboxes, libcontainer, cgroups, the pod network and its firewall rules.
//!
//! The agent uses it through the [`Runtime`] trait. [`NodeRuntime`] is the real implementation, and
//! `fake::FakeRuntime` (feature `fake`) the one for tests. This crate does not know the Kubernetes API:
//! the agent translates a pod to a [`SandboxSpec`] and several [`ContainerSpec`]s in which all
//! references are resolved.
//!
//! Each pod has a *shim*, a process that holds its namespaces and is the parent of its containers. All shims of an
//! agent are forks of one idle process, the *launcher*.
//!
//! # Invariants
//!
//! - Pods outlive the agent, so that an upgrade stops none. Shims and containers run outside the cgroup of the agent's
//!   service.
//! - No shim gets a request that it would misread. A shim of the previous release lives as long as its pod. An older
//!   one is reported as outdated, and the agent restarts its pod once.
//! - A container sees the files that containerd would give it, because images are made for that. A test compares the
//!   two on generated layers.
//! - Logs and images never take the last of the disk, which databases and the starts of containers need.
//! - No mount hides another one below it, or a pod would write beside its volume.
//! - Images and volumes are not trusted: no link of an image leads out of its root, and relabeling for SELinux follows
//!   no link.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod app_armor;
mod blocking;
mod cgroup;
mod descriptor_path;
mod disk;
mod error;
mod host_check;
mod id_range;
mod mount_api;
mod network;
mod node;
mod pause;
mod resolv_conf;
mod seccomp_profile;
mod selinux;
mod shim;
mod signal;
mod spec;
mod status;
mod usage;

#[cfg(any(test, feature = "fake"))]
pub mod fake;
pub mod image;
pub mod runtime;

pub use app_armor::host_has_app_armor;
pub use cgroup::{NodeCgroup, NodeLimits};
pub use disk::{DiskUsage, check_disk_headroom, disk_usage, lacking_headroom};
pub use error::RuntimeError;
pub use host_check::{HostFinding, check_cgroups, check_container, check_kernel, check_mount_calls};
pub use network::{
    NetworkObstacles, POD_LINK_PREFIX, WIREGUARD_PORT, WireGuardKey, WireGuardNetwork,
    check_cluster_networks, count_pod_addresses, find_obstacles, is_cluster_interface, remove_firewall_rules,
    remove_host_network,
};
pub use node::{NodeRuntime, RuntimeConfig, kill_sandboxes, purge_sandboxes};
pub use pause::{PAUSE_COMMAND, PodPause, pause_main};
pub use resolv_conf::host_resolv_conf;
pub use runtime::{
    ExecEvent, ExecHandle, ExecInput, ExecOptions, ExecOutcome, NodeNetwork, Runtime, RuntimeEvent,
    TerminalSize, VolumeLink, WaitingSockets,
};
pub use seccomp_profile::read_seccomp_profile;
pub use selinux::host_has_selinux;
pub use shim::{check_overlay_support, shim_main};
pub use signal::parse_signal;
pub use spec::{
    AppArmorProfile, BlockDevice, ContainerHook, ContainerSecurity, ContainerSpec, HostAlias, HugePageLimit,
    LogRotation, MAX_ID, Mount, MountSource, Resources, SandboxSpec, SelinuxLabels,
};
pub use status::{ContainerPhase, ContainerState, ImageInfo, Sandbox};
pub use usage::{CgroupDetails, CgroupUsage, ContainerUsage, DiskIo, LayerUsage, PodUsage};
