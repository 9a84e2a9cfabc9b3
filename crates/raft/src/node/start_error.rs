//! Errors that keep a member from starting.

use std::path::{Path, PathBuf};

use crate::disk::data_dir_error::DataDirError;
use crate::disk::database::DatabaseError;
use crate::disk::identity;

/// Why a member does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The data folder cannot be used now, but its data may be intact.
    #[error("the data folder cannot be used: {0}")]
    DataDir(#[from] DataDirError),
    /// Another version of Xebec wrote the data folder.
    #[error("the data folder {dir} was written by another version: {cause}")]
    OtherVersion {
        /// The folder.
        dir: PathBuf,
        /// The record that this version cannot read.
        #[source]
        cause: DatabaseError,
    },
    /// A database is damaged.
    #[error("the data folder {dir} is damaged: {cause}; {}", identity::rejoin_instructions(&.dir.join("log"), .name))]
    Damaged {
        /// The folder.
        dir: PathBuf,
        /// The master's name.
        name: String,
        /// What is wrong.
        #[source]
        cause: DatabaseError,
    },
    /// The log of a former member is missing.
    #[error(
        "the data folder {dir} has an identity but no log: if {dir}/log is on a separate disk, mount it \
         and restart; if the log is lost, this master may have forgotten its votes and must not reuse its \
         identity; {}",
        identity::rejoin_instructions(&.dir.join("log"), .name)
    )]
    LostLog {
        /// The folder.
        dir: PathBuf,
        /// The master's name.
        name: String,
    },
    /// openraft failed to start.
    #[error("Raft did not start: {0}")]
    Raft(String),
}

impl StartError {
    /// Reports damage only if no other cause is possible, because operators discard a damaged
    /// folder.
    pub(super) fn from_database_error(dir: &Path, name: &str, cause: DatabaseError) -> Self {
        if cause.is_version_mismatch() {
            return Self::OtherVersion { dir: dir.to_owned(), cause };
        }
        match DataDirError::from_database_error(dir, &cause) {
            Some(fault) => Self::DataDir(fault),
            None => Self::Damaged { dir: dir.to_owned(), name: name.to_owned(), cause },
        }
    }
}
