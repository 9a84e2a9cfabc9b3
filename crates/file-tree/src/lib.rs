//! Copies and archives the files of a volume while a pod changes them. All calls block.
//!
//! ```text
//!   folder ─► TreeSender ─► TreeChanges ─► TreeReceiver ─► copy
//!   folder ─► write_archive ─► tar
//! ```
//!
//! The files are a tenant's, and the changes come from another host. So every file is reached through the descriptor
//! of its folder, no link is followed, and only regular files are opened.

mod archive;
mod attributes;
mod entry;
mod receiver;
mod sender;
#[cfg(test)]
mod tests;

pub use self::archive::write_archive;
pub use self::receiver::TreeReceiver;
pub use self::sender::TreeSender;
