//! Goes through the entries of a volume without recursion: each folder before its entries, and those in the order of
//! their names. An entry that is removed before its turn is left out.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::vec;

use anyhow::Result;
use xebec_file_tree::{TreeEntry, at, check_depth};

/// So much of a path is enough to find the folders that are too deep.
const SHOWN_LEVELS: usize = 4;

pub(super) enum WalkStep<'a> {
    Enter(&'a TreeEntry),
    /// All but a folder.
    Leaf(TreeEntry),
    /// With the names of the entries that were found in the folder.
    Leave(TreeEntry, Vec<OsString>),
}

pub(super) struct VolumeWalk {
    root: Option<TreeEntry>,
    /// From the root to the current folder.
    folders: Vec<OpenFolder>,
    path: PathBuf,
}

struct OpenFolder {
    entry: TreeEntry,
    path: PathBuf,
    unvisited: vec::IntoIter<OsString>,
    found: Vec<OsString>,
}

impl VolumeWalk {
    pub(super) fn new(root: TreeEntry) -> Self {
        Self { root: Some(root), folders: Vec::new(), path: PathBuf::new() }
    }

    /// The path is relative to the root.
    pub(super) fn advance(&mut self) -> Result<Option<(&Path, WalkStep<'_>)>> {
        let Some(entry) = self.find_next()? else {
            let Some(folder) = self.folders.pop() else { return Ok(None) };
            self.path = folder.path;
            return Ok(Some((&self.path, WalkStep::Leave(folder.entry, folder.found))));
        };
        if !entry.metadata.is_dir() {
            return Ok(Some((&self.path, WalkStep::Leaf(entry))));
        }
        check_folder_depth(&self.path)?;
        let unvisited = entry.list().map_err(at(&self.path))?.into_iter();
        self.folders.push(OpenFolder { entry, path: self.path.clone(), unvisited, found: Vec::new() });
        Ok(self.folders.last().map(|folder| (&*folder.path, WalkStep::Enter(&folder.entry))))
    }

    /// `None` at the end of the current folder.
    fn find_next(&mut self) -> io::Result<Option<TreeEntry>> {
        let Some(folder) = self.folders.last_mut() else { return Ok(self.root.take()) };
        for name in &mut folder.unvisited {
            self.path = folder.path.join(&name);
            if let Some(child) = folder.entry.find_child(&name).map_err(at(&self.path))? {
                folder.found.push(name);
                return Ok(Some(child));
            }
        }
        Ok(None)
    }
}

/// Each level holds a descriptor.
pub(super) fn check_folder_depth(path: &Path) -> io::Result<()> {
    check_depth(path.iter().count())
        .map_err(|error| at(&PathBuf::from_iter(path.iter().take(SHOWN_LEVELS)).join("..."))(error))
}
