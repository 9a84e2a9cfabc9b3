//! CEL expressions with the libraries and cost limits of Kubernetes.
//!
//! An [`Environment`] compiles a [`Program`]. The program reads the JSON of an [`Activation`] without copying it.
//!
//! The parser, the type checker and the evaluator are here, because the `cel` crate has no types and no
//! budget, and copies a value at each field selection. `cel` and `kube-cel` supply library functions.
//!
//! This crate is pure: it has no clock and no randomness. Only a named time zone makes it read a file.
//!
//! # Invariants
//!
//! - Every step pays from a [`CostBudget`], and expressions and values have a bounded depth. Users write these
//!   expressions, and masters run them.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod activation;
mod checker;
mod cost;
mod error;
mod evaluator;
mod functions;
mod pattern;
mod program;
pub mod string_formats;
mod syntax;
#[cfg(test)]
mod tests;
mod types;
mod value;

pub use activation::Activation;
pub use cost::{CostBudget, MATCH_CONDITIONS_BUDGET, REQUEST_BUDGET};
pub use error::{CompileError, EvalError};
pub use functions::authorizer::{AccessCheck, AccessDecision};
pub use program::{Environment, Program};
pub use types::openapi::max_occurrences;
pub use types::{CollectionType, Type};
