//! This master's copy of the history of changes, in the folder `history/` beside the state's database.
//!
//! ```text
//! state::machine ─► store (a queue) ─► folder ─► segments ◄─ compaction: moves what stays
//!                                        ▲
//!             upkeep: forgets, and copies what is missing from other masters
//! ```
//!
//! Invariants:
//!
//! - The history never stops the application of entries, and none waits for it. What cannot be written is *missing*.
//! - It is synced before each checkpoint of the state, so after a crash the log has the rest.
//! - The folder knows which revisions it has seen. Others, as after a snapshot or damage, are copied from a master
//!   that has them, or else become a gap.
//! - A log entry that a release up to 0.2.0 has stored does not say whether it is a change. So it is recorded as a
//!   cluster-wide gap: changes of any object may be missing up to that revision.

mod compaction;
mod folder;
mod segments;
pub(crate) mod store;
pub(crate) mod upkeep;

/// The name of the folder.
pub(crate) const HISTORY_FOLDER: &str = "history";

#[cfg(test)]
mod tests;
