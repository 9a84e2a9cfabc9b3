//! The scheduler: it takes nodes and pending pods, returns placements, and allocates volumes and devices. The driver in
//! the master feeds changed objects to a [`SchedulingCache`] and a [`SchedulingQueue`], calls [`schedule_in_order`] for
//! the pods that are ready, and writes the decisions.
//!
//! Filters (one file each under `filter/`) determine the feasible nodes. For every other node they return a
//! [`FilterFailure`]. Scores (under `score/`) rank the feasible nodes. [`filter_failures`] explains the result for one
//! pod, node by node. A pod that fits nowhere may get a [`Nomination`]: a node on which pods of lower priority make
//! room.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.
//!
//! # Invariants
//!
//! - The cache follows events. A waiting pod is tried again only after a change that can help it, so many unschedulable
//!   pods cost little.
//! - Every rejected node has a reason in Kubernetes' words. Tools and `why` read them.
//! - The scheduler does not remember a preemption. It counts terminating victims as gone, so a later pass, even that of
//!   another leader, finds the same room and takes no further victims.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod cache;
mod cluster_event;
mod decision;
pub mod devices;
mod disruption_budgets;
mod filter;
mod filter_failure;
mod held_requests;
mod namespace_labels;
mod namespaced_name;
mod node_info;
mod node_sample;
mod placement_limits;
mod pod_affinity_term;
mod pod_info;
mod pod_selector;
mod preemption;
mod queue;
mod schedule;
mod score;
mod spread_constraint;
mod volumes;

pub use cache::SchedulingCache;
pub use cluster_event::ClusterEvent;
pub use decision::{Nomination, ObjectUpdate, PodReference, SchedulingDecision, SchedulingOutcome};
pub use filter::filter_failures;
pub use filter_failure::FilterFailure;
use namespace_labels::NamespaceLabels;
pub use namespaced_name::NamespacedName;
use node_info::NodeInfo;
pub use placement_limits::OversizedPod;
pub use pod_info::{PodInfo, is_pending};
pub use queue::SchedulingQueue;
pub use schedule::schedule_in_order;
pub use volumes::{ClaimProblem, VolumeConflict};

#[cfg(test)]
mod tests;
