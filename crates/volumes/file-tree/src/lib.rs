//! Copies and archives the files of a volume while a pod changes them. All calls block.
//!
//! ```text
//!   folder ─► TreeSender ─► TreeChanges ─► TreeReceiver ─► copy
//!   folder ─► write_archive ─► tar
//!   file ─► FileCopy ─► copy on the same host
//! ```
//!
//! A copy is made in *passes*, each of which sends only the changed blocks.
//!
//! # Invariants
//!
//! - A pass over a tree at rest makes the copy exact, whatever happened during the passes before it.
//! - Every file is reached through the descriptor of its folder, no link is followed, and only regular files are
//!   opened. The files are a tenant's, and the changes come from another host.

mod archive;
mod attributes;
mod compression;
mod entry;
mod receiver;
mod sender;
#[cfg(test)]
mod tests;

pub use self::archive::write_archive;
pub use self::attributes::read as read_attributes;
pub use self::entry::{TreeEntry, at, check_depth};
pub use self::receiver::TreeReceiver;
pub use self::sender::{FileCopy, FileVersion, PassStart, TreeSender};
