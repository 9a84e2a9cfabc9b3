//! Errors that keep a member from starting.

use std::path::{Path, PathBuf};

use crate::disk::data_dir_error::DataDirError;
use crate::disk::database::DatabaseError;
use crate::disk::identity;
use crate::disk::rebuild::REBUILDING;

/// Why a member does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The data folder cannot be used now, but its data may be intact.
    #[error("the data folder cannot be used: {0}")]
    DataDir(#[from] DataDirError),
    /// The folder's format cannot be recorded.
    #[error(transparent)]
    Identity(#[from] identity::IdentityError),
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
    #[error("the data folder {dir} is damaged: {cause}; {}; without a backup, `xebec recover --without-log` goes on with what the state has", identity::rejoin_instructions(&.dir.join("log"), .name))]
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
    /// The folder has only a part of the data.
    #[error(
        "the data folder {dir} has lost data, and its master has not caught up yet: start the master beside the \
         others first; if no master has more data, remove the file `{REBUILDING}` in the folder"
    )]
    Rebuilding {
        /// The folder.
        dir: PathBuf,
    },
    /// openraft failed to start.
    #[error("Raft did not start: {0}")]
    Raft(String),
}

impl StartError {
    /// Reports damage only if no other cause is possible, because operators discard a damaged
    /// folder.
    pub(crate) fn from_database_error(dir: &Path, name: &str, cause: DatabaseError) -> Self {
        if cause.is_version_mismatch() {
            return Self::OtherVersion { dir: dir.to_owned(), cause };
        }
        match DataDirError::from_database_error(dir, &cause) {
            Some(fault) => Self::DataDir(fault),
            None => Self::Damaged { dir: dir.to_owned(), name: name.to_owned(), cause },
        }
    }
}
