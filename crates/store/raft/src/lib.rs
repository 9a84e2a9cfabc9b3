//! The replicated store of a master: openraft over a write-ahead log, sled and gRPC, behind one [`RaftNode`].
//!
//! ```text
//! Node::propose ─► openraft ─► log::store ─► log::writer (one thread, one fdatasync per batch)
//!                     │  └───► transport::network ─► transport::service on the peers
//!                     └──────► state::machine ─► PublishedState ─► readers, watchers
//!                                    └────────► state::store (written in the background)
//! ```
//!
//! The types of openraft stay inside this crate. The formats on disk and on the wire are Xebec's own.
//!
//! Its code stays here too. The body of an `async fn` is compiled in every crate that polls it, with all the generic
//! code that it calls. So public functions return a boxed future, and the gRPC services come as `Routes`.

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
