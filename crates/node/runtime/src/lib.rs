//! The container runtime of a node: images, sandboxes, shims, containers and the pod network.
//!
//! The agent uses it through the [`Runtime`] trait. [`NodeRuntime`] is the real implementation, and
//! `fake::FakeRuntime` (feature `fake`) the one for tests. This crate does not know the Kubernetes API:
//! the agent translates a pod to a [`SandboxSpec`] and several [`ContainerSpec`]s in which all
//! references are resolved.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod app_armor;
mod blocking;
mod cgroup;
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
mod tree_walk;
mod usage;

#[cfg(any(test, feature = "fake"))]
pub mod fake;
pub mod image;
pub mod runtime;

pub use app_armor::host_has_app_armor;
pub use cgroup::{NodeCgroup, NodeLimits};
pub use disk::{DiskUsage, check_disk_headroom, disk_usage};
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
pub use tree_walk::walk_tree;
pub use usage::{CgroupDetails, CgroupUsage, ContainerUsage, DiskIo, LayerUsage, PodUsage};
