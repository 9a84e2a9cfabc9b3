//! What all Kubernetes objects share: their JSON, the API error type, names, label selectors and quantities.
//! The one [back-off](backoff) of all components is here too.
//!
//! It knows no schema and no single kind: those are in `xebec-schema` and `xebec-model`.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.
//!
//! # Invariants
//!
//! - An object is its JSON, not a struct. So a component never loses a field that it does not know.

pub mod backoff;
pub mod error;
pub mod excerpt;
pub mod ip;
pub mod json_path;
pub mod json_size;
pub mod name;
pub mod object;
pub mod quantity;
pub mod release;
pub mod selector;
pub mod time;
