//! What all masters know about scheduled backups: the settings, the backups at the target, and what is due.
//! The decisions are those of [`xebec_backup_rules`].
//!
//! ```text
//!   TARGET/volumes/               the restic repository with the files of all claims
//!   TARGET/xebec-TIME.backup      the objects, which name the newest backup of each volume
//!   TARGET/writer.json            the mark of the one cluster that writes there
//! ```
//!
//! The leader makes them, see [`crate::backup_loop`], and [`crate::service`] takes the requests of users.

pub(crate) mod catalog;
pub(crate) mod default_setting;
pub(crate) mod restored_state;
pub(crate) mod settings;
pub(crate) mod survey;
pub(crate) mod target;
pub(crate) mod upkeep_record;
pub(crate) mod writer_mark;

/// The resource of their records in the store.
pub(crate) const RECORDS: &str = "xebec/backups";

#[cfg(test)]
mod tests;
