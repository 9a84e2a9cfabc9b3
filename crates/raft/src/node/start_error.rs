//! Errors that keep a member from starting.

use std::path::{Path, PathBuf};

use crate::disk::data_dir_error::DataDirError;
use crate::disk::database::Damage;
use crate::disk::identity;

/// Why a member does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The data folder cannot be used now, but its data may be intact.
    #[error("the data folder cannot be used: {0}")]
    Fault(#[from] DataDirError),
    /// Another version of Xebec wrote the data folder.
    #[error("the data folder {dir} was written by another version: {damage}")]
    OtherVersion {
        /// The folder.
        dir: PathBuf,
        /// The record that this version cannot read.
        #[source]
        damage: Damage,
    },
    /// A database is damaged.
    #[error("the data folder {dir} is damaged: {damage}; {}", identity::rejoin_instructions(&.dir.join("log"), .name))]
    Damaged {
        /// The folder.
        dir: PathBuf,
        /// The master's name.
        name: String,
        /// What is wrong.
        #[source]
        damage: Damage,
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
    pub(super) fn from_damage(dir: &Path, name: &str, damage: Damage) -> Self {
        if damage.is_of_another_version() {
            return Self::OtherVersion { dir: dir.to_owned(), damage };
        }
        match DataDirError::from_damage(dir, &damage) {
            Some(fault) => Self::Fault(fault),
            None => Self::Damaged { dir: dir.to_owned(), name: name.to_owned(), damage },
        }
    }
}
