//! The replicated state machine: what Raft's entries mean.
//!
//! A [`Transaction`] contains its decisions. [`State::apply`] only checks preconditions and performs operations. The
//! state is a persistent data structure (`imbl`). Cloning it is O(1), so snapshots, paged lists and readers each hold a
//! clone.
//!
//! ```text
//! Transaction ──► apply(&mut State, entry's term) ──► TransactionReply
//!                      │
//!                      ├─ objects:  resource ► (namespace, name) ► ObjectEntry (JSON bytes)
//!                      ├─ by node:  (node, namespace, name) of each bound pod
//!                      ├─ by label: resource ► (label, namespace, name)
//!                      ├─ rings:    resource ► the last events, bounded by bytes
//!                      ├─ revision: +1 per mutation, the resourceVersion
//!                      └─ hash:     of all objects, compared between replicas
//! ```
//!
//! This crate is pure: it has no clock, no randomness and no I/O.
//!
//! # Invariants
//!
//! - Applying is deterministic, or the masters would drift apart. They compare a hash of their state, and one that
//!   differs from a majority rebuilds. One that meets a newer format stops.

mod apply;
mod change_author;
mod event_records;
mod event_ring;
mod history_reset;
pub mod json_scan;
mod key;
mod label_index;
mod node_index;
mod proposal_id;
mod snapshot;
mod state;
mod transaction;

pub use change_author::ChangeAuthor;
pub use event_records::{RingExtent, StoredRing};
pub use event_ring::{Compacted, Event, EventKind};
pub use key::{INTERNAL_PREFIX, Key};
pub use proposal_id::ProposalId;
pub use snapshot::{SnapshotError, SnapshotReader, StateBuilder, encode_attachment, encode_object};
pub use state::{ObjectEntry, State};
pub use transaction::{DecodeError, Operation, Precondition, RefusalReason, Transaction, TransactionReply};

#[cfg(test)]
mod tests;
