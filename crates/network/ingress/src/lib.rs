//! The ingress: ends TLS, and forwards HTTP requests by host and path to ready endpoints, for Ingresses and Gateways.
//!
//! hyper speaks HTTP on both sides. Between a client's socket and hyper sits the `guard`, which
//! parses the framing of requests by itself and strictly. It refuses requests that are ambiguous,
//! too long or too slow before hyper or an endpoint sees any of their bytes.
//!
//! A changed rule, endpoint or certificate replaces a table in memory. Open connections are not
//! affected.
//!
//! For a Gateway, the leader gives each of its ports a port of these pods, and a Service that leads there. So a Gateway
//! costs a socket instead of a process, and a new route does not wait for the leader.
//!
//! # Invariants
//!
//! - The ingress refuses requests that two parsers could read differently, because such a request can smuggle another
//!   one past it.
//! - A connection either counts for the share of a namespace, or gives way to a new one. So a site that hangs silences
//!   no other namespace.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod access;
mod access_log;
mod acme_challenges;
mod certificate_waits;
mod certificates;
mod config;
mod downstream;
mod gateway_watch;
mod guard;
mod keepalive;
mod leader_inputs;
mod memory_bounds;
mod message;
mod metrics;
mod relay;
mod request_handler;
mod server;
mod short_writes;
mod table_compiler;
mod table_watch;
mod upstream;

pub use config::{ConfigError, IngressConfig};
#[cfg(feature = "fuzz")]
pub use guard::fuzz::{check_chunks, check_head};
pub use table_watch::{IngressError, run};

#[cfg(test)]
mod tests;
