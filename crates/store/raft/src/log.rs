//! The Raft log: a write-ahead log of preallocated segments. An entry is acknowledged only after it is on disk.
//!
//! ```text
//! store (openraft's interface) ─► cache ─► writer (one thread) ─► wal ─► segment files
//!                                                                  │
//! segment = batch…        one write and one fdatasync each         └─► index: where each entry is
//! batch   = the log's positions after it, and new entries
//! sector  = 512 bytes of a batch, with their own checksum
//! ```

mod batch;
mod cache;
pub(crate) mod durable_position;
mod index;
pub(crate) mod positions;
mod recovery;
pub(crate) mod sector;
pub(crate) mod segments;
pub(crate) mod store;
pub(crate) mod wal;
pub(crate) mod writer;
