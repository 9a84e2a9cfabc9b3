//! Writes files so that they survive a power failure, and decodes the files that people write.
//!
//! Every crate replaces its files through this one. A file is written under a temporary name, synced and renamed, and
//! then its folder is synced.
//!
//! Windows has no modes: there, a file or folder inherits the access rights of its folder.
//!
//! [`text_file`], [`config_text`] and [`pem`] decode text in its encodings, configuration files and PEM. They take
//! bytes that the caller has read, so pure crates use them too.
//!
//! # Invariants
//!
//! - After a crash, a file has its old or its new content. Once the call has returned, it has the new one. Keys and
//!   identities are such files, and half of one would keep a process from starting.

mod atomic_file;
mod boot_id;
pub mod config_text;
mod folder;
pub mod pem;
pub mod text_file;

pub use atomic_file::{AtomicFile, PRIVATE_MODE, write_durably, write_shared_file, write_without_sync};
pub use boot_id::boot_id;
pub use folder::{create_folder, create_private_folder, if_found, rename_durably, sync_folder};
