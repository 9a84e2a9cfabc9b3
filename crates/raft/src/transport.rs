//! gRPC between masters: [`network`] sends Raft messages, and [`service`] receives them.

mod address_book;
pub(crate) mod channels;
mod heartbeat;
pub(crate) mod network;
pub(crate) mod service;
