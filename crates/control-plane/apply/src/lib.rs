//! [Server-side apply]: who owns which field of an object, and how a partial object merges into it.
//! Start at [`FieldManager`].
//!
//! ```text
//!  configuration ─► validation ─► merge ─► prune ─► comparison ─► conflicts, or the new owners
//!  update ────────────────────────────────────────► comparison ─► the new owners
//! ```
//!
//! Only configurations are validated. A stored value that does not fit its schema counts as atomic,
//! so no change of a schema locks an object.
//!
//! This crate is pure: it has no clock, no randomness and no I/O. It awaits only the caller's
//! conversions between versions. It recurses over values, so the caller bounds their depth.
//!
//! # Invariants
//!
//! - The results are those of Kubernetes' `structured-merge-diff`, because clients rely on them in detail. A test
//!   repeats the calls of that library's tests.
//!
//! [Server-side apply]: https://kubernetes.io/docs/reference/using-api/server-side-apply/

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod comparison;
mod conflicts;
mod field_manager;
mod field_set;
mod kind_versions;
mod managed_fields;
mod merge;
mod merge_schema;
mod ownership;
mod prune;
mod typed_value;
mod validation;

pub use field_manager::FieldManager;
pub use field_set::FieldSet;
pub use kind_versions::{Conversion, KindVersions, WriteScope};
pub use managed_fields::is_unchanged;
pub use merge::merge_configuration;
pub use merge_schema::MergeSchema;

#[cfg(test)]
mod tests;
