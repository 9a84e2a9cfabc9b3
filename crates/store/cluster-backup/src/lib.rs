//! Backups of a cluster, from the master that takes one to the master that founds a cluster with it.
//!
//! ```text
//! master ── BackupContent ──► xctl cluster backup ── BackupWriter ──► file
//! master ◄── staging ── xctl cluster restore ◄── BackupFile ────┘
//! ```
//!
//! The file is encrypted, and no master sees the passphrase of such a backup. For scheduled ones, the leader takes the
//! place of `xctl`.
//!
//! # Invariants
//!
//! - A restore writes nothing before the whole backup is verified, and never overwrites data. It runs when things have
//!   already gone wrong.

mod archive;
mod encryption;
mod error;
pub mod file_names;
mod location;
mod passphrase;
pub mod staging;
mod unfinished_backup;

pub use archive::{BackupContent, VerifiedArchive};
pub use encryption::{BackupFile, BackupWriter, WrittenBackup, is_backup};
pub use error::BackupError;
pub use location::{BackupLocation, is_out_of_room};
pub use passphrase::decode_passphrase;
pub use unfinished_backup::UnfinishedBackup;
pub use xebec_web_client::s3;
