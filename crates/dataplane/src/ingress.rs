//! Compiles Ingresses into one immutable table: the backend for each host and path, and the
//! certificate for each server name.
//!
//! Each rule is independent. If one is invalid (its Service or port does not exist, or an older
//! Ingress has the same host and path), it becomes an [`IngressProblem`] and the others are not
//! affected. A request for a rule without a working backend gets a 503; it never falls through to a
//! rule of another Ingress.

mod backend;
mod class;
mod ingress_table;
mod own_service;
mod path_normalization;
mod problem;
mod rules;
mod table_builder;

pub use backend::IngressBackend;
pub use class::{CONTROLLER, is_served};
pub use ingress_table::{IngressTable, SecretName, find_by_server_name};
pub use own_service::{is_ingress_service, needs_true_peers};
pub use problem::IngressProblem;
pub use table_builder::{IngressSources, build_ingress_table};

/// The memory limit of the ingress pod. It accepts as many connections as fit.
pub const MEMORY_LIMIT_GIB: usize = 4;

#[cfg(test)]
mod tests;
