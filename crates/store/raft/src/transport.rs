//! gRPC between masters: [`network`] sends Raft messages, and [`service`] receives them.

mod address_book;
mod append_deadline;
pub(crate) mod channels;
mod heartbeat;
mod heartbeat_stream;
pub(crate) mod network;
pub(crate) mod service;
mod snapshot_receiver;
mod snapshot_sender;
