//! What a volume has at one instant, as its difference from a snapshot that was made a little earlier.
//!
//! A *scan* looks at the metadata of every entry, and copies the files that differ to the node's disk. It needs no
//! network. Its result is exact if the volume is at rest, or if it finds nothing that the scan before it did not have.

use std::collections::HashMap;
use std::ffi::{OsStr, OsString};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use rustic_core::repofile::Node;
use rustic_core::{IndexedIdsStatus, Repository};
use xebec_file_tree::{FileCopy, FileVersion, PassStart, TreeEntry, TreeWalk, WalkOrder, WalkStep, at};

use super::ScratchFolder;
use super::nodes::{self, ChangeMark};
use super::repository::PlainError as _;
use super::tree_pass::{SavedVersions, SizeCheck};
use super::upload::{ContentSource, EntrySink};

/// Each is held in memory.
const MAX_CHANGED_ENTRIES: usize = 250_000;

pub(super) struct VolumeInstant<'a> {
    root: TreeEntry,
    root_name: OsString,
    saved: SavedVersions,
    scratch: &'a ScratchFolder,
    /// Where the copies of this volume go.
    folder: PathBuf,
    start: PassStart,
    /// By their paths below the root.
    changed: HashMap<PathBuf, ChangedEntry>,
    /// By their devices and inodes.
    copies: HashMap<(u64, u64), FileCopy>,
}

struct ChangedEntry {
    version: Option<FileVersion>,
    node: Node,
    /// Of a folder.
    names: Vec<OsString>,
    /// Of a regular file.
    copy: Option<PathBuf>,
}

/// The state of one scan.
#[derive(Default)]
struct RunningScan {
    /// What the scan before it has found, and this one has not reached.
    earlier: HashMap<PathBuf, ChangedEntry>,
    has_news: bool,
    sizes: SizeCheck,
}

impl<'a> VolumeInstant<'a> {
    /// Creates `folder`, below the scratch folder.
    pub(super) fn new(
        volume: &Path,
        root_name: &OsStr,
        saved: SavedVersions,
        scratch: &'a ScratchFolder,
        folder: PathBuf,
    ) -> Result<Self> {
        std::fs::create_dir(&folder)?;
        let root = TreeEntry::open_root(volume)?;
        Ok(Self {
            start: PassStart::after_sync(&root)?,
            root,
            root_name: root_name.to_owned(),
            saved,
            scratch,
            folder,
            changed: HashMap::new(),
            copies: HashMap::new(),
        })
    }

    /// Lets the scans after the next one pass over files that have come to rest by now. This waits for the disk, so it
    /// is not for the pause.
    pub(super) fn sync(&mut self) -> Result<()> {
        self.start = PassStart::after_sync(&self.root)?;
        Ok(())
    }

    /// Returns whether anything has changed since the last scan, or may have.
    pub(super) fn scan(&mut self) -> Result<bool> {
        let mut scan = RunningScan { earlier: std::mem::take(&mut self.changed), ..RunningScan::default() };
        let root = self.root.find_child(OsStr::new("."))?.context("the volume's folder is gone")?;
        let mut walk = TreeWalk::new(root, WalkOrder::ByName);
        // The names that were found in each folder from the root to the current one.
        let mut found = vec![Vec::new()];
        while let Some(step) = walk.next_step()? {
            match step {
                WalkStep::Entry(entry) => {
                    found.last_mut().expect("an entry is in a folder").push(walk.name().to_owned());
                    if entry.metadata.is_dir() {
                        walk.enter_for_copy(entry)?;
                        found.push(Vec::new());
                    } else {
                        scan.sizes.add(&entry, walk.path())?;
                        self.visit(&entry, Vec::new(), walk.path(), &mut scan)?;
                    }
                }
                WalkStep::Leave(folder) => {
                    let names = found.pop().expect("the folder was entered");
                    let Some(mut folder) = folder else {
                        scan.has_news = true;
                        continue;
                    };
                    // An entry may have changed, and then gone before its turn.
                    folder.refresh()?;
                    self.visit(&folder, names, walk.path(), &mut scan)?;
                }
            }
        }
        Ok(scan.has_news)
    }

    pub(super) fn differs_from_snapshot(&self) -> bool {
        !self.changed.is_empty()
    }

    /// `names` are those in a folder.
    fn visit(
        &mut self,
        entry: &TreeEntry,
        names: Vec<OsString>,
        path: &Path,
        scan: &mut RunningScan,
    ) -> Result<()> {
        let version = self.start.version(&entry.metadata);
        if version.is_some_and(|version| self.saved.contains(path, version)) {
            return Ok(());
        }
        let known = scan.earlier.remove(path).filter(|known| version.is_some() && known.version == version);
        let change = match known {
            Some(known) => known,
            None => {
                scan.has_news = true;
                let name = path.file_name().unwrap_or(&self.root_name);
                let node = nodes::from_entry(entry, name, ChangeMark::Recent).map_err(at(path))?;
                let copy = entry
                    .metadata
                    .is_file()
                    .then(|| self.update_copy(entry))
                    .transpose()
                    .map_err(at(path))?;
                ChangedEntry { version, node, names, copy }
            }
        };
        self.changed.insert(path.to_owned(), change);
        ensure!(
            self.changed.len() <= MAX_CHANGED_ENTRIES,
            "more than {MAX_CHANGED_ENTRIES} files have changed during it"
        );
        Ok(())
    }

    fn update_copy(&mut self, file: &TreeEntry) -> std::io::Result<PathBuf> {
        let path = self.folder.join(self.copies.len().to_string());
        let inode = (file.metadata.dev(), file.metadata.ino());
        let copy = self.copies.entry(inode).or_insert_with(|| FileCopy::new(path));
        copy.update(file, self.start, &|| self.scratch.check_room())?;
        Ok(copy.path().to_owned())
    }

    /// Adds the entries of the instant. `saved_root` is the root folder of the snapshot.
    pub(super) fn add_entries(
        &self,
        repository: &Repository<IndexedIdsStatus>,
        saved_root: Node,
        sink: &mut EntrySink,
    ) -> Result<()> {
        // Each path has the node that the snapshot has there. The next one is the last.
        let mut waiting = vec![(PathBuf::new(), Some(saved_root))];
        while let Some((path, saved)) = waiting.pop() {
            let subtree = saved.as_ref().and_then(|node| node.subtree);
            let saved_children =
                subtree.map(|id| repository.get_tree(&id)).transpose().plain()?.unwrap_or_default().nodes;
            let saved_children = saved_children.into_iter().rev();
            let Some(change) = self.changed.get(&path) else {
                sink.add(
                    &path,
                    saved.with_context(|| format!("{path:?} is missing in the first pass"))?,
                    None,
                )?;
                waiting.extend(saved_children.map(|child| (path.join(child.name()), Some(child))));
                continue;
            };
            sink.add(&path, change.node.clone(), change.copy.clone().map(ContentSource::Copy))?;
            let mut saved_children = saved_children.peekable();
            for name in change.names.iter().rev() {
                while saved_children.next_if(|gone| *gone.name() > **name).is_some() {}
                waiting.push((path.join(name), saved_children.next_if(|child| *child.name() == **name)));
            }
        }
        Ok(())
    }
}
