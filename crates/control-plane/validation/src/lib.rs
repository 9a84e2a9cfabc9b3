//! What the API server needs to judge a write: validation, warnings, and the limits of pods.
//!
//! Start at [`validation_of`]. It finds the [`Validation`] of a row of the resource table. [`metadata`] and
//! [`type_rules`] hold for all kinds. [`warnings`] and [`unsupported`] tell a client about an accepted object.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.
//!
//! # Invariants
//!
//! - The validation of a row holds for every write. [`type_rules`] has the rest of Kubernetes' validation, and binds
//!   only clients: a stored template may break those rules, and must still get its pods.
//! - Every row has a validation. That of a custom kind comes from its definition, even if a built-in kind has the same
//!   name.
//! - Only the API server, the master and the binary depend on this crate, so an edit to a rule rebuilds little.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod address;
pub mod admission;
pub mod conversion_review;
mod field_ref;
mod kind_rules;
pub mod metadata;
mod name_path;
pub mod object_part;
pub mod preparation;
mod static_pod;
pub mod type_rules;
pub mod unsupported;
mod validation;
pub mod warnings;

pub use kind_rules::validation_of;
pub use static_pod::validate_static_pod;
pub use validation::Validation;
