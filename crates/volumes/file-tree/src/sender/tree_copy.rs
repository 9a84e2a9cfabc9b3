//! Keeps the copy of a changing tree on the same host. The copy is never synced, so it does not survive a crash.

use std::io;
use std::path::{Path, PathBuf};

use xebec_node_rpc::v1::TreeChanges;

use super::{PassStart, TreeSender};
use crate::entry::TreeEntry;
use crate::receiver::TreeReceiver;

/// A sender with its receiver. After an error, the copy cannot be continued.
pub struct TreeCopy {
    sender: TreeSender,
    receiver: TreeReceiver,
    /// Before the first sync, only the content of a file tells whether it has changed.
    start: PassStart,
}

impl TreeCopy {
    /// `total_bytes` is about what the tree takes of its disk, and `scratch` is an empty folder.
    ///
    /// # Errors
    /// If `scratch` cannot be written.
    pub fn new(root: &Path, total_bytes: u64, scratch: &Path) -> io::Result<Self> {
        Ok(Self {
            sender: TreeSender::new(root, total_bytes),
            receiver: TreeReceiver::new(scratch)?,
            start: PassStart { unix_seconds: 0 },
        })
    }

    /// Lets the passes after the next one skip the files that have come to rest by now. This waits for the disk, so it
    /// is not for a pause.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn sync(&mut self) -> io::Result<()> {
        self.start = PassStart::after_sync(&TreeEntry::open_root(&self.sender.root)?)?;
        Ok(())
    }

    /// Makes one pass. `check` is called before each few blocks are written.
    ///
    /// # Errors
    /// The first error of `check`, or of reading or writing a file.
    pub fn update(&mut self, check: &dyn Fn() -> io::Result<()>) -> io::Result<()> {
        let root = TreeEntry::open_root(&self.sender.root)?;
        let mut apply = |part: TreeChanges| {
            check()?;
            // The end of a pass would sync the copy.
            self.receiver.apply(TreeChanges { ends_pass: false, ..part })
        };
        self.sender.send_pass_from(root, self.start, &mut apply)
    }

    /// Returns the root of the copy.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn finish(self) -> io::Result<PathBuf> {
        self.receiver.finish()
    }
}
