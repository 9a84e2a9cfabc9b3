//! gRPC between masters: [`network`] sends Raft messages, and [`service`] receives them.

pub(crate) mod channels;
mod heartbeat;
pub(crate) mod network;
pub(crate) mod service;
