//! The folders from a root down to the current one, with a bounded number of descriptors.
//!
//! Only the root and the deepest folders stay open. Another one is opened again as the `..` of its child, and counts
//! only if it is the same folder as before. So the stack never leaves its tree, whatever is renamed meanwhile.

use std::ffi::{OsStr, OsString};
use std::io;

use crate::entry::TreeEntry;

/// Few real trees are deeper.
const MAX_OPEN_FOLDERS: usize = 16;

pub(crate) struct FolderStack {
    levels: Vec<StackLevel>,
}

struct StackLevel {
    name: OsString,
    inode: (u64, u64),
    state: FolderState,
}

enum FolderState {
    Open(TreeEntry),
    Closed,
    /// It was moved or removed while it was closed.
    Lost,
}

impl FolderStack {
    pub(crate) fn new(root: TreeEntry) -> Self {
        let mut stack = Self { levels: Vec::new() };
        stack.push(OsStr::new(""), root);
        stack
    }

    /// With the root.
    pub(crate) fn len(&self) -> usize {
        self.levels.len()
    }

    /// `None` if it is lost, or the root has been left.
    pub(crate) fn current(&self) -> Option<&TreeEntry> {
        match &self.levels.last()?.state {
            FolderState::Open(folder) => Some(folder),
            FolderState::Closed | FolderState::Lost => None,
        }
    }

    /// `folder` is an entry of the current one.
    pub(crate) fn push(&mut self, name: &OsStr, folder: TreeEntry) {
        let inode = folder.inode();
        self.levels.push(StackLevel { name: name.to_owned(), inode, state: FolderState::Open(folder) });
        if let Some(index @ 1..) = self.levels.len().checked_sub(MAX_OPEN_FOLDERS) {
            self.levels[index].state = FolderState::Closed;
        }
    }

    /// Leaves the current folder, also in case of an error. Returns it, unless it is lost.
    pub(crate) fn pop(&mut self) -> io::Result<Option<TreeEntry>> {
        let left = match self.levels.pop().map(|level| level.state) {
            Some(FolderState::Open(folder)) => Some(folder),
            _ => None,
        };
        let Some(parent @ StackLevel { state: FolderState::Closed, .. }) = self.levels.last_mut() else {
            return Ok(left);
        };
        parent.state = FolderState::Lost;
        let above = left.as_ref().map(|folder| folder.find_child(OsStr::new(".."))).transpose()?.flatten();
        match above {
            Some(folder) if folder.inode() == parent.inode => parent.state = FolderState::Open(folder),
            _ => self.descend_again()?,
        }
        Ok(left)
    }

    /// Follows the names from the deepest open folder for as long as they lead to the same folders.
    fn descend_again(&mut self) -> io::Result<()> {
        let is_open = |level: &StackLevel| matches!(level.state, FolderState::Open(_));
        let start = self.levels.iter().rposition(is_open).expect("the root stays open");
        self.levels[start + 1..].iter_mut().for_each(|level| level.state = FolderState::Lost);
        for index in start + 1..self.levels.len() {
            let FolderState::Open(parent) = &self.levels[index - 1].state else { break };
            let level = &self.levels[index];
            let found = parent.find_child(&level.name)?;
            let Some(folder) = found.filter(|folder| folder.inode() == level.inode) else { break };
            self.levels[index].state = FolderState::Open(folder);
            if index - 1 > start {
                self.levels[index - 1].state = FolderState::Closed;
            }
        }
        Ok(())
    }
}
