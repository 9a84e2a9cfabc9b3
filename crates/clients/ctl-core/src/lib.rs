//! What the commands of `xctl` and its web page share: a user's session with a cluster.
//!
//! It resolves kinds, gathers the facts for `why`, reads the history, carries out an undo, and words errors. The larger
//! requests return boxed futures, so that their code is generated here and not again in each caller's crate.
//!
//! # Invariants
//!
//! - Nothing here prints, or reads the terminal or the environment, so a command and the page give the same answer.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

pub mod containers;
mod custom_kinds;
pub mod diagnosis;
pub mod documents;
pub mod drain;
pub mod durations;
pub mod error_hints;
mod history;
mod moments;
pub mod printable;
pub mod resource_arg;
pub mod reviews;
mod session;
mod traffic;
pub mod undo;
pub mod why;
pub mod workloads;

pub use custom_kinds::CustomKinds;
pub use session::{Session, reference, with_kind, without_managed_fields};
