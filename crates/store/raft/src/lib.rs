//! The replicated store of a master: openraft over a write-ahead log, sled and gRPC, behind one [`RaftNode`].
//!
//! ```text
//! Node::propose ─► openraft ─► log::store ─► log::writer (one thread, one fdatasync per batch)
//!                     │  └───► transport::network ─► transport::service on the peers
//!                     └──────► state::machine ─► PublishedState ─► readers, watchers
//!                                    └────────► state::store (written in the background)
//! ```
//!
//! The crate also has the masters' protocol, membership changes, encryption at rest, and the reports by which masters
//! watch each other. The formats on disk and on the wire are Xebec's own.
//!
//! No other crate uses openraft or sled: their types stay inside this one.
//! Their code stays here too. The body of an `async fn` is compiled in every crate that polls it, with all the
//! generic code that it calls. So public functions return a boxed future, and the gRPC services come as `Routes`.
//!
//! # Invariants
//!
//! The order of writes, checkpoints and purges is asserted where it is kept. What a peer or a damaged disk can break is
//! an error instead.
//!
//! - A write is acknowledged only after `fdatasync` has flushed it to the log. Each record has a version and a
//!   checksum, so damage is found and not replicated.
//! - A batch of the log is written only after the one before it is on disk. So only the last one can be incomplete, and
//!   any other gap is damage.
//! - The log is purged only up to what the state has on disk, so the two together always hold every committed entry.
//! - The history of changes is synced before each checkpoint, so after a crash the log still has every change that the
//!   history lacks. No write waits for it, or fails because of it.
//! - The state on disk is a sequence of checkpoints. One counts only once all its chunks are flushed, so a crash leaves
//!   the one before it.
//! - The log and the state reserve their disk space in advance, and growth is refused early. So a full disk stops
//!   neither a master nor its start.
//! - A master that may have forgotten a vote or an entry follows no leader until it knows the newest term, and does not
//!   vote until it has caught up. Otherwise it could help to elect a leader that lacks committed entries.
//! - Followers answer heartbeats while their disk is busy, and heartbeats have their own connection. So no write within
//!   the limits causes an election.
//! - A Raft ID is never given to a second master, because an ID that returns with an empty log can help to form a
//!   second quorum. An empty folder joins only with a token. A removed master stops, and its folder is refused.
//! - Masters announce their addresses to each other. A new address counts only while the old one is silent, so a copy
//!   of a folder cannot take the place of a running master.
//! - Only what goes to disk is encrypted. Memory, the state's hash and the messages to other masters hold plain
//!   objects, so each master can have its own keys.
//! - To change keys, a master copies its databases. One atomic change of the key file then selects the copy, so after a
//!   crash either the original or the copy is complete.
//! - The *feature level* names the newest formats that the masters write, and each release has its own. It rises only
//!   at the end of an upgrade, when every member supports it. Until then, masters of the previous release can take
//!   part.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod disk;
mod encryption;
mod health;
mod history;
mod log;
mod node;
pub mod proto;
mod settings;
mod state;
mod transport;
mod types;
mod worker;

pub use disk::data_dir_error::{DataDirError, describe_io_error};
pub use disk::database::DatabaseError;
pub use disk::fdatasync::sync_file_range;
pub use disk::identity;
pub use disk::migration::upgrade_folder;
pub use disk::record_cipher::RecordCipher;
pub use encryption::data_key::DATA_KEY_FILE;
pub use encryption::{EncryptionError, EncryptionPlan};
pub use health::report::{MemberAnswer, MemberProblem, StoreStatistics};
pub use history::upkeep::HistoryLimits;
pub use node::feature_level::{FeatureLevel, FeatureLevelError};
pub use node::leadership::Leadership;
pub use node::options::{RaftNodeOptions, RaftTimings};
pub use node::raft_handle::{MAX_TRANSACTION_BYTES, ProposeError};
pub use node::seed::seed_databases;
pub use node::start_error::StartError;
pub use node::stopped_state::{StoppedState, read_state_without_log, read_stopped_state, reclaim_raft_id};
pub use node::{MemberStatus, RaftNode};
pub use settings::RaftSettings;
pub use types::Member;

#[cfg(test)]
mod tests;
