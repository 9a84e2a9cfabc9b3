//! The history of changes: what it keeps, what it forgets first, and how a change is taken back.
//!
//! ```text
//! Transaction with an author ─► AppliedChange ─► HistoryRecord ─► a master's disk, found by a HistoryIndex
//!                                                     │
//!               answers::ObjectChange ◄── diff ◄──────┴──────► undo ─► answers::UndoStep
//! ```
//!
//! A record has its object before and after the change, so it needs no other record. `xebec-raft` stores the records,
//! and `xebec-apiserver` decides who sees them.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.
//!
//! # Invariants
//!
//! - Whatever is forgotten or lost leaves a *gap*, a record that says whose changes are missing up to which revision.
//!   So no reader takes a partial past for the whole, and an undo knows when changes are missing.
//! - A Secret's record is built from names alone, so no value can slip into it. Only that of its deletion has the
//!   Secret too, sealed, and no answer has what is sealed.
//! - An undo starts no finished work again, and gives no pod an empty claim, unless the user asks for that.
//! - An undo restores no reference to a uid that is gone, because controllers would delete its holder.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

pub mod answers;
mod capture;
mod claim_lineage;
mod claim_users;
mod deletions;
mod diff;
mod index;
mod protections;
mod query;
mod record;
mod recreate;
mod references;
mod retention;
mod run_state;
pub mod sealed_secrets;
mod secret_values;
mod server_fields;
pub mod undo;

pub use capture::{AppliedChange, namespace_uid, remembered_form};
pub use claim_lineage::{ClaimLineage, LastHolder};
pub use claim_users::ClaimUsers;
pub use deletions::{Deletion, Deletions};
pub use index::{HistoryIndex, IndexEntry};
pub use query::{HistoryPage, HistoryQuery, Moment, RecordSelection};
pub use record::{HistoryRecord, NAMESPACES, RecordScope, SECRETS};
pub use recreate::{ClaimFolder, Remains, data_owner_uid, is_replaced_by_controller};
pub use references::{KindStorage, ReferenceTargets};
pub use retention::{EvictionPlan, PlannedGap};
pub use run_state::RunState;
pub use server_fields::without_server_fields;
