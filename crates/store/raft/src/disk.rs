//! A master's data folder: its identity, its formats, its space, and the access to sled.

pub(crate) mod data_dir_error;
pub(crate) mod database;
pub(crate) mod derived_files;
pub(crate) mod fdatasync;
pub(crate) mod generation;
pub mod identity;
pub(crate) mod migration;
pub(crate) mod private_file;
pub(crate) mod rebuild;
pub(crate) mod record_cipher;
mod sled_log;
pub(crate) mod sled_tree;
pub(crate) mod space;
