//! The leader's decisions about the copies of a claim's data: when a backup is made, who may write it, which ones are
//! kept, and which copy a claim gets.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.
//!
//! # Invariants
//!
//! 1. A backup that is listed as good could be restored at the last check, and the last good one of any data does not
//!    expire early.
//! 2. No pod starts on an empty or older copy while a newer one exists, unless a user has chosen it.
//! 3. Only a claim with a good and recent backup counts as protected.
//!
//! So "the newest" follows from [the lineage](xebec_volume_records::lineage) and from the order in which the target got
//! its backups, never from a name or a clock. The tests hold all three in a seeded simulation, and show that it fails
//! without any one rule.

pub mod choice;
pub mod listing;
pub mod newest_copy;
pub mod pruning;
pub mod restore_group;
pub mod restore_step;
pub mod retention;
pub mod schedule;
pub mod target_writer;

#[cfg(test)]
mod tests;
