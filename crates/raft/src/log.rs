//! The Raft log. An entry is acknowledged only after it is on disk.

mod cache;
pub(crate) mod durable_position;
pub(crate) mod integrity;
pub(crate) mod layout;
pub(crate) mod store;
pub(crate) mod writer;
