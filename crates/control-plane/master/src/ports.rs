//! A master's client port and peer port: TLS, connection limits, and the services on each.

pub(crate) mod connections;
mod epoch_gate;
pub(crate) mod listen;
mod master_verifier;
pub(crate) mod ready_gate;
pub(crate) mod serve;
