//! Walks, copies and archives the files of a volume while a pod changes them. All calls block.
//!
//! ```text
//!   folder ─► TreeWalk ─► sizes, owners, removal, and all below
//!   folder ─► TreeSender ─► TreeChanges ─► TreeReceiver ─► copy
//!   folder ─► write_archive ─► tar
//!   folder ─► TreeCopy ─► copy on the same host
//!   file ─► FileCopy ─► copy on the same host
//! ```
//!
//! A copy is made in *passes*, each of which sends only the changed blocks. A new sender goes on with an earlier copy.
//!
//! # Invariants
//!
//! - A pass over a tree at rest makes the copy exact, whatever happened during the passes before it.
//! - Every file is reached through the descriptor of its folder, no link is followed, and only regular files are
//!   opened. The files are a tenant's, and the changes come from another host.
//! - A walk takes a tree of any depth. A copy refuses one with more than 256 levels, and names the folder.

mod acl;
mod archive;
mod attributes;
mod compression;
mod entry;
mod folder_stack;
mod receiver;
mod sender;
#[cfg(test)]
mod tests;
mod walk;

pub use self::acl::{ACL_KINDS, AclError, AclKind, parse_acl};
pub use self::archive::{OnChange, write_archive};
pub use self::attributes::read as read_attributes;
pub use self::entry::{TreeEntry, at};
pub use self::receiver::TreeReceiver;
pub use self::sender::{FileCopy, FileVersion, PassStart, TreeCopy, TreeSender};
pub use self::walk::{TreeWalk, WalkOrder, WalkStep, remove_tree, visit_tree};
