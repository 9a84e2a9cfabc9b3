//! Compiles Ingresses into one immutable table: the backend for each host and path, and the certificate for each server
//! name. The module [`gateway`] adds the Gateway API to it, and gives the statuses of Gateways and routes.
//!
//! Each rule is independent. If one is invalid (its Service or port does not exist, or an older Ingress has the same
//! host and path), it becomes an [`IngressProblem`] and the others are not affected. A request for a rule without a
//! working backend gets a 503; it never falls through to a rule of another Ingress.
//!
//! `xebec-apiserver` reaches this crate only through a trait that `xebec-master` implements.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.
//!
//! # Invariants
//!
//! - If an Ingress asks for a restriction that is not enforced, its paths are refused with a 403, and no other rule
//!   serves them. Otherwise a protected application would be open.
//! - The time and memory of a table grow with the size of the objects, never with a product of two.
//! - Those of `xebec-service-routes` hold here too: for equal tables, for the routes of one namespace, and for what
//!   controllers and `why` report.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

pub mod access;
pub mod acme;
mod annotations;
mod backend;
mod certificates;
mod dispatch;
pub mod gateway;
mod ingress_table;
mod nginx_annotations;
mod own_service;
mod path_guard;
mod path_normalization;
mod path_readings;
mod pattern;
mod pattern_rules;
mod prefix_map;
mod problem;
mod route_policy;
mod rules;
mod service_index;
mod table_builder;
mod traefik_annotations;
mod trimming;

pub use annotations::{annotation_warnings, service_warnings, unenforced_restrictions};
pub use backend::{ExternalServer, IngressBackend};
pub use certificates::CertificateUser;
pub use ingress_table::IngressTable;
pub use nginx_annotations::{
    PREFIX as NGINX_PREFIX, PathSyntax, access_policy, is_passthrough, only_redirects,
};
pub use own_service::{DISABLED_MESSAGE, SHARED_GATEWAY};
pub use problem::{IngressProblem, ProblemReason};
pub use route_policy::{
    BODY_TOO_LARGE, EndpointProtocol, EndpointTimeouts, EndpointVerification, ErrorReason, ForwardingPlan,
    RequestMirror, RetryPolicy, RouteDecision, RoutePolicy, RoutedRequest, field_value,
};
pub use table_builder::{HOST_OWNERS, HostOwners, IngressSources, build_ingress_table, read_host_owners};
pub use trimming::trim_ingress;

/// The memory limit of the ingress pod. It accepts as many connections as fit.
pub const MEMORY_LIMIT_GIB: usize = 4;

#[cfg(test)]
mod tests;
