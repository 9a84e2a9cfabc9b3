//! The replicated store of a master: openraft over sled and gRPC, behind one [`Node`].
//!
//! ```text
//! Node::propose ─► openraft ─► log_store ─► log_writer (one thread, one fdatasync a group)
//!                     │  └───► network ──► service on the peers
//!                     └──────► state_machine ─► Published (ArcSwap) ─► readers, watchers
//!                                    └────────► state_store (written behind)
//! ```
//!
//! The types of openraft stay inside this crate. The formats on disk and on the wire are Xebec's own.

mod channels;
mod data_dir_error;
mod database;
mod durable_position;
mod event_store;
mod fdatasync;
mod heartbeat;
pub mod identity;
mod leadership;
mod log_check;
mod log_layout;
mod log_store;
mod log_writer;
mod membership;
mod network;
mod node;
mod raft_handle;
mod read_barrier;
mod removal;
mod service;
mod sessions;
mod state_machine;
mod state_store;
mod types;

pub use self::raft_handle::{MAX_TRANSACTION_BYTES, ProposeError};
pub use data_dir_error::{DataDirError, describe_io_error};
pub use database::Damage;
pub use fdatasync::sync_file_range;
pub use leadership::Leadership;
pub use node::{MemberStatus, Node, NodeOptions, RaftTimings, StartError};
pub use service::{PeerService, RaftService};
pub use types::Member;

#[cfg(test)]
mod tests;
