//! Files and folders that survive a power failure. Every crate replaces its files through this one.
//!
//! A file is written under a temporary name, synced, renamed, and then its folder is synced. After a crash
//! it has its old or its new content, and once a call has returned, the new one.

mod atomic_file;
mod folder;

pub use atomic_file::{AtomicFile, PRIVATE_MODE, write_durably, write_user_file, write_without_sync};
pub use folder::{create_folder, create_private_folder, rename_durably, sync_folder};
