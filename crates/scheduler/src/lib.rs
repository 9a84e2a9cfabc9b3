//! The scheduler: a pure function from nodes and pending pods to decisions. The driver in the
//! master lists all pending pods, calls [`schedule`] once for all of them, and binds every
//! scheduled pod in one Raft entry.
//!
//! Filters (one file each under `filter/`) determine the feasible nodes. For every other node they
//! return a [`FilterFailure`], which prints in Kubernetes' wording. Scores (under `score/`) rank
//! the feasible nodes. [`filter_failures`] explains the result for one pod, node by node.
//! A pod that fits nowhere may get a [`Nomination`]: a node on which pods of lower priority make room.

mod decision;
mod disruption_budgets;
mod filter;
mod filter_failure;
mod namespace_labels;
mod node_info;
mod pod_affinity_term;
mod pod_info;
mod preemption;
mod schedule;
mod score;
mod spread_constraint;

pub use decision::{Nomination, PodReference, SchedulingDecision, SchedulingOutcome};
pub use filter::filter_failures;
pub use filter_failure::FilterFailure;
pub use namespace_labels::NamespaceLabels;
pub use node_info::NodeInfo;
pub use pod_info::{PodInfo, is_pending};
pub use schedule::schedule;
