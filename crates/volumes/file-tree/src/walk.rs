//! The one walk over a tree whose owner may be changing it. It does not recurse, follows no link, and opens no path of
//! more than one name. So neither the stack, nor `PATH_MAX`, nor the limit of open files bounds its depth.

use std::ffi::{OsStr, OsString};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, Dir, FileType, Mode, OFlags};
use xebec_files::if_found;

use crate::entry::{TreeEntry, at, check_depth};
use crate::folder_stack::FolderStack;

/// A walk in depth-first order. It may miss what changes meanwhile, and can go on after an error.
pub struct TreeWalk {
    order: WalkOrder,
    folders: FolderStack,
    /// For each of `folders`, the names that are still to come, the next one last.
    pending: Vec<Vec<OsString>>,
    listing: Listing,
    path: PathBuf,
    /// Whether `path` ends with an entry of the current folder, and not with that folder.
    is_at_entry: bool,
}

/// The order of the entries of one folder.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum WalkOrder {
    /// All their names are held in memory.
    ByName,
    /// Only the names of folders are held in memory.
    FoldersLast,
}

/// How far the current folder has been read. Those above it have been read to their ends.
enum Listing {
    Due,
    Running(Dir),
    Done,
}

/// What a walk has reached. [`TreeWalk::path`] names it.
pub enum WalkStep {
    /// An entry of the current folder. A folder is passed over unless it goes to [`TreeWalk::enter`].
    Entry(TreeEntry),
    /// The end of a folder, and last that of the root. `None` for one that was moved away before its end.
    Leave(Option<TreeEntry>),
}

impl TreeWalk {
    /// `root` is a folder.
    #[must_use]
    pub fn new(root: TreeEntry, order: WalkOrder) -> Self {
        Self {
            order,
            folders: FolderStack::new(root),
            pending: vec![Vec::new()],
            listing: Listing::Due,
            path: PathBuf::new(),
            is_at_entry: false,
        }
    }

    /// The path of the last step, below the root. It may be too long to be opened.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The last part of [`Self::path`].
    #[must_use]
    pub fn name(&self) -> &OsStr {
        self.path.file_name().unwrap_or_default()
    }

    /// Goes on with the entries of the folder that the last step has returned.
    pub fn enter(&mut self, folder: TreeEntry) {
        assert!(self.is_at_entry && folder.metadata.is_dir(), "only the folder of the last step is entered");
        self.folders.push(self.path.file_name().unwrap_or_default(), folder);
        self.pending.push(Vec::new());
        self.listing = Listing::Due;
        self.is_at_entry = false;
    }

    /// Like [`Self::enter`], but refuses a folder that is too deep for a copy.
    ///
    /// # Errors
    /// It names the folder.
    pub fn enter_for_copy(&mut self, folder: TreeEntry) -> io::Result<()> {
        let advise = |error| io::Error::other(format!("{error}: remove the deeper ones"));
        check_depth(self.folders.len()).map_err(advise).map_err(at(&self.path))?;
        self.enter(folder);
        Ok(())
    }

    /// `None` once the root has been left.
    ///
    /// # Errors
    /// If an entry cannot be opened, or a folder cannot be read. The next step is that after it.
    pub fn next_step(&mut self) -> io::Result<Option<WalkStep>> {
        let step = self.advance();
        step.map_err(at(&self.path))
    }

    fn advance(&mut self) -> io::Result<Option<WalkStep>> {
        loop {
            if std::mem::take(&mut self.is_at_entry) {
                self.path.pop();
            }
            if self.pending.is_empty() {
                return Ok(None);
            }
            let name = self.next_name()?;
            self.is_at_entry = true;
            let Some((name, folder)) = name.zip(self.folders.current()) else {
                self.pending.pop();
                return self.folders.pop().map(|left| Some(WalkStep::Leave(left)));
            };
            self.path.push(&name);
            let Some(entry) = folder.find_child(&name)? else { continue };
            if entry.metadata.is_dir() && matches!(self.listing, Listing::Running(_)) {
                // Some file systems list no types.
                self.pending.last_mut().expect("it is not empty").push(name);
            } else {
                return Ok(Some(WalkStep::Entry(entry)));
            }
        }
    }

    fn next_name(&mut self) -> io::Result<Option<OsString>> {
        let Some((folder, pending)) = self.folders.current().zip(self.pending.last_mut()) else {
            return Ok(None);
        };
        let mut entries = match std::mem::replace(&mut self.listing, Listing::Done) {
            Listing::Done => return Ok(pending.pop()),
            Listing::Running(entries) => entries,
            Listing::Due if self.order == WalkOrder::ByName => {
                pending.extend(folder.list()?.into_iter().rev());
                return Ok(pending.pop());
            }
            Listing::Due => {
                let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
                let opened = rustix::fs::openat(&folder.handle, ".", flags, Mode::empty());
                let Some(opened) = if_found(opened.map_err(io::Error::from))? else { return Ok(None) };
                Dir::new(opened)?
            }
        };
        while let Some(entry) = entries.read().transpose()? {
            let name = OsStr::from_bytes(entry.file_name().to_bytes()).to_owned();
            if name == "." || name == ".." {
                continue;
            }
            if entry.file_type() != FileType::Directory {
                self.listing = Listing::Running(entries);
                return Ok(Some(name));
            }
            pending.push(name);
        }
        Ok(pending.pop())
    }
}

/// Visits every file, link and folder with a short path that leads to it, also for calls that follow links. A folder
/// comes after its contents, so a changed root proves a complete walk.
///
/// # Errors
/// The first error of a visit, or of reading the tree.
pub fn visit_tree(root: &Path, visit: &dyn Fn(&Path) -> io::Result<()>) -> io::Result<()> {
    let root = TreeEntry::open_with(root, OFlags::empty())?;
    if !root.metadata.is_dir() {
        return visit(&root.path());
    }
    let mut walk = TreeWalk::new(root, WalkOrder::FoldersLast);
    while let Some(step) = walk.next_step()? {
        match step {
            WalkStep::Entry(folder) if folder.metadata.is_dir() => walk.enter(folder),
            WalkStep::Entry(entry) | WalkStep::Leave(Some(entry)) => {
                visit(&entry.path()).map_err(at(walk.path()))?;
            }
            WalkStep::Leave(None) => {}
        }
    }
    Ok(())
}

/// Removes a file, a link, or a folder with all that is in it. `std::fs::remove_dir_all` recurses, and so ends the
/// process in a deep tree.
///
/// # Errors
/// If nothing is at `path`, or something stays.
pub fn remove_tree(path: &Path) -> io::Result<()> {
    let root = TreeEntry::open_with(path, OFlags::NOFOLLOW)?;
    if !root.metadata.is_dir() {
        return std::fs::remove_file(path);
    }
    let mut walk = TreeWalk::new(root, WalkOrder::FoldersLast);
    while let Some(step) = walk.next_step()? {
        let flags = match step {
            WalkStep::Entry(folder) if folder.metadata.is_dir() => {
                walk.enter(folder);
                continue;
            }
            WalkStep::Entry(file) => {
                // NFS only renames a file that is open.
                drop(file);
                AtFlags::empty()
            }
            WalkStep::Leave(_) => AtFlags::REMOVEDIR,
        };
        if let Some(parent) = walk.folders.current() {
            let removed = rustix::fs::unlinkat(&parent.handle, walk.name(), flags);
            if_found(removed.map_err(io::Error::from)).map_err(at(walk.path()))?;
        }
    }
    if_found(std::fs::remove_dir(path)).map(drop)
}

#[cfg(test)]
mod tests;
