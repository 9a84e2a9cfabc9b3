//! Compiles NetworkPolicies and ClusterNetworkPolicies into the rules of one node, and judges single connections for
//! `why`.
//!
//! A policy's rules name groups of pods and never a pod, so a pod that comes or goes changes only the members of
//! groups.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.
//!
//! # Invariants
//!
//! - A rule that cannot be read, or that exceeds a limit, allows nothing.
//! - Whoever reports on policies calls the same functions as the agent, and so reports what is really enforced.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod address_owners;
mod cluster_policy;
mod compiler;
mod group_index;
mod identity;
mod network_policy;
mod node_rules;
mod pod_group;
#[cfg(test)]
mod tests;
mod verdict;

pub use cluster_policy::CLUSTER_POLICIES;
pub use compiler::{MAX_NAMESPACE_SIZE, PolicyCompiler};
pub use identity::{NamespaceIdentity, NodeIdentity, PodIdentity};
pub use network_policy::{
    NetworkPolicy, PeerMatch, PolicyDirection, PolicyRule, PolicyTier, PortMatch, RuleAction,
};
pub use node_rules::{GroupMembers, NamespaceRules, NodeRules};
pub use pod_group::PodGroup;
pub use verdict::{Connection, ConnectionEnd, PolicyVerdict};
