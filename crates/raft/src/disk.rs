//! A master's data folder: its identity, and the access to sled that the log and the state share.

pub(crate) mod data_dir_error;
pub(crate) mod database;
pub(crate) mod derived_files;
pub(crate) mod fdatasync;
pub(crate) mod generation;
pub mod identity;
pub(crate) mod private_file;
pub(crate) mod record_cipher;
