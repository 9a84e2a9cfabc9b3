//! What all masters know about scheduled backups: the settings, the backups at the target, and what is due.
//!
//! ```text
//!   TARGET/volumes/               the restic repository with the files of all claims
//!   TARGET/xebec-TIME.backup      the objects, which name the newest backup of each volume
//! ```
//!
//! The leader makes them, see [`crate::leader`], and [`crate::services`] takes the requests of users.

pub(crate) mod catalog;
pub(crate) mod retention;
pub(crate) mod settings;
pub(crate) mod survey;
pub(crate) mod target;
pub(crate) mod upkeep_record;

/// The resource of their records in the store.
pub(crate) const RECORDS: &str = "xebec/backups";

#[cfg(test)]
mod tests;
