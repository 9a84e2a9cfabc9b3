//! The counts that nodes keep of connections, requests, failed look-ups and usage, and the rule that says whether calls
//! fail now.
//!
//! ```text
//!   proxy, ingress, DNS ── ServerCounts ─► agent ── TrafficReport ─► master ── TrafficReport ─► why, top, the page
//!   count by address                       names the workloads,      merges the nodes, and leaves out
//!                                          and keeps 24 hours        what the user may not see
//! ```
//!
//! The counts are only in the agents' memory. They hold no path, no payload and no address of an outside client.
//!
//! This crate is pure: times are arguments, in Unix seconds.
//!
//! # Invariants
//!
//! - `why`, `top` and the page's map judge by the same rule, so they cannot disagree.
//! - A report names the nodes that it lacks. No traffic and unknown traffic are different answers.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod amounts;
mod failing_calls;
mod failure_span;
mod history;
mod keys;
mod outcomes;
mod pending_counts;
mod report;
mod series;
mod series_store;
mod server_counts;
mod summaries;
mod workload;

pub use amounts::{PeriodAmount, ResourceUsage, Tally};
pub use failing_calls::{FailingConnections, FailingRequests};
pub use failure_span::FailureSpan;
pub use history::TrafficHistory;
pub use keys::{Caller, ConnectionKey, ContainerKey, LookupKey, RequestKey};
pub use outcomes::{ConnectionOutcome, IngressFault, RequestOutcome};
pub use pending_counts::PendingCounts;
pub use report::{ListeningSocket, NodeCoverage, PodSockets, SystemServer, TrafficQuery, TrafficReport};
pub use series::{
    COARSE_STEP_SECONDS, COLLECT_SECONDS, FINE_STEP_SECONDS, KEPT_SECONDS, Series, SeriesPoint,
};
pub use server_counts::{ClientAddress, CountedConnections, CountedLookups, CountedRequests, ServerCounts};
pub use summaries::{ConnectionSummary, RecentRate, RequestSummary, format_latency};
pub use workload::Workload;
pub use xebec_service_routes::Protocol;
