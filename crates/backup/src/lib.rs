//! Backups of a cluster, from the master that takes one to the master that founds a cluster with it.
//!
//! ```text
//! master ── BackupContent ──► xctl cluster backup ── BackupWriter ──► file
//! master ◄── staging ── xctl cluster restore ◄── BackupFile ────┘
//! ```
//!
//! Only `xctl` sees the passphrase.

mod archive;
mod encryption;
mod error;
pub mod staging;

pub use archive::{BackupContent, VerifiedArchive};
pub use encryption::{BackupFile, BackupWriter, WrittenBackup, is_backup};
pub use error::BackupError;
