//! What claims, volumes and nodes record about the built-in volumes: the names of classes, labels and annotations, and
//! the types of their values.
//!
//! These are stored formats, which masters, agents and clients all read. A rule that decides something belongs in
//! `xebec-volume-rules` or `xebec-replication`, on which few crates depend.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.
//!
//! # Invariants
//!
//! - The record of a replicated volume is replaced only by its direct successor. One that comes from a backup or with a
//!   new object has no current copy.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

pub mod lineage;
pub mod local_disk;
pub mod local_path;
pub mod operation;
pub mod pause_limit;
pub mod replicated;
pub mod replication;
pub mod volume_backup;
pub mod volume_move;
pub mod volume_restore;

#[cfg(test)]
mod tests;
