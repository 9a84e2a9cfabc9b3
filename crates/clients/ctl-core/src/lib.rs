//! A user's session with a cluster: what the commands of `xctl` and its web page both do, and how both word it.
//!
//! Nothing here prints, or reads the terminal or the environment. The larger requests return boxed futures,
//! so that their code is generated here and not again in each caller's crate.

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
