//! Sends a tree in passes. Each pass sends only what differs from what the passes before it have sent.
//!
//! The sender remembers a version of each file and a hash of each block, so the receiver never has to read its copy.
//! A pass over a tree that is being changed may miss changes. A pass over a tree at rest makes the copy exact.

mod batch;
mod content;
mod file_copy;
mod file_version;
mod inventory;
mod tree_copy;

use std::collections::HashMap;
use std::ffi::{OsStr, OsString};
use std::fs::Metadata;
use std::io;
use std::iter::Peekable;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::vec;

use bytes::Bytes;
use xebec_node_rpc::v1::tree_change::Change;
use xebec_node_rpc::v1::{HardLink, SpecialFile, TreeChanges, open_file};
use xxhash_rust::xxh3::xxh3_64;

use self::batch::ChangeBatch;
use self::content::{BlockSize, SentFile};
pub use self::file_copy::FileCopy;
pub use self::file_version::{FileVersion, PassStart};
use self::inventory::InventoryReader;
pub(crate) use self::inventory::send_inventory;
pub use self::tree_copy::TreeCopy;
use crate::entry::{TreeEntry, at};
use crate::walk::{TreeWalk, WalkOrder, WalkStep};
use crate::{attributes, compression};

/// A file of this size is not sent again when it gets another name, as the logs of a database do when it stops.
const MIN_SHARED_BYTES: u64 = 1 << 20;

/// The source of one copy. After an error, only a new sender can continue that copy.
pub struct TreeSender {
    root: PathBuf,
    block_size: BlockSize,
    sent: SentFolder,
    shared: SharedFiles,
    inventory: InventoryReader,
}

/// Sorted by name.
type SentFolder = Vec<(OsString, SentEntry)>;

enum SentEntry {
    Folder(SentFolder),
    File(SentFile),
    /// A name of the shared file with this number.
    Link(u64),
    Special(Option<FileVersion>),
}

/// The regular files that are large or have several names.
#[derive(Default)]
struct SharedFiles {
    by_number: HashMap<u64, SharedFile>,
    root_device: u64,
    passes: u64,
}

impl SharedFiles {
    /// Every sender gives a file the same number, also if a reboot has given its disk another one.
    fn number_of(&self, file: &Metadata) -> u64 {
        if file.dev() == self.root_device {
            return file.ino();
        }
        xxh3_64([file.dev(), file.ino()].map(u64::to_le_bytes).as_flattened())
    }

    fn takes(&self, file: &Metadata) -> bool {
        // Some file systems give two files the same number.
        let is_met_again =
            || self.by_number.get(&self.number_of(file)).is_some_and(|known| known.pass == self.passes);
        file.nlink() > 1 || file.size() >= MIN_SHARED_BYTES && !is_met_again()
    }
}

#[derive(Default)]
struct SharedFile {
    /// The last pass that has sent its content.
    pass: u64,
    content: SentFile,
}

impl TreeSender {
    /// The copy must be empty, unless [`Self::learn`] gets its inventory. `total_bytes` is about what the tree takes of its disk.
    #[must_use]
    pub fn new(root: &Path, total_bytes: u64) -> Self {
        Self {
            root: root.to_owned(),
            block_size: BlockSize::for_tree(total_bytes),
            sent: SentFolder::new(),
            shared: SharedFiles::default(),
            inventory: InventoryReader::default(),
        }
    }

    /// Makes one pass. `send` is called at least once a second while there is progress.
    ///
    /// # Errors
    /// The first error of `send`, or of reading a file.
    pub fn send_pass(&mut self, send: &mut dyn FnMut(TreeChanges) -> io::Result<()>) -> io::Result<()> {
        let root = TreeEntry::open_root(&self.root)?;
        let start = PassStart::after_sync(&root)?;
        self.send_pass_from(root, start, &mut |part| send(compression::compress(part)?))
    }

    fn send_pass_from(
        &mut self,
        root: TreeEntry,
        start: PassStart,
        send: &mut dyn FnMut(TreeChanges) -> io::Result<()>,
    ) -> io::Result<()> {
        self.shared.passes += 1;
        self.shared.root_device = root.metadata.dev();
        let mut pass = TreePass {
            start,
            block_size: self.block_size,
            batch: ChangeBatch::new(send),
            shared: &mut self.shared,
        };
        self.sent = pass.send_tree(root, std::mem::take(&mut self.sent))?;
        pass.remove_nameless_files()?;
        pass.batch.finish()?;
        tracing::debug!(root = %self.root.display(), pass = self.shared.passes, "sent a pass over a tree");
        Ok(())
    }
}

struct TreePass<'a, 'b> {
    start: PassStart,
    block_size: BlockSize,
    batch: ChangeBatch<'a>,
    shared: &'b mut SharedFiles,
}

/// A folder that a pass has entered.
struct EnteredFolder {
    /// The receiver's entries that the pass has not reached.
    earlier: Peekable<vec::IntoIter<(OsString, SentEntry)>>,
    sent: SentFolder,
}

impl EnteredFolder {
    fn new(earlier: SentFolder) -> Self {
        Self { sent: SentFolder::with_capacity(earlier.len()), earlier: earlier.into_iter().peekable() }
    }
}

impl TreePass<'_, '_> {
    fn send_tree(&mut self, root: TreeEntry, earlier: SentFolder) -> io::Result<SentFolder> {
        let mut walk = TreeWalk::new(root, WalkOrder::ByName);
        let mut current = EnteredFolder::new(earlier);
        let mut parents = Vec::new();
        while let Some(step) = walk.next_step()? {
            let name = walk.name().to_owned();
            match step {
                WalkStep::Entry(folder) if folder.metadata.is_dir() => {
                    let earlier = match self.advance_to(&name, &mut current)? {
                        Some(SentEntry::Folder(earlier)) => earlier,
                        other => self.remove_known(&name, other).map(|()| SentFolder::new())?,
                    };
                    walk.enter_for_copy(folder)?;
                    self.batch.push(Change::EnterFolder(name_bytes(&name)))?;
                    parents.push(std::mem::replace(&mut current, EnteredFolder::new(earlier)));
                }
                WalkStep::Entry(entry) => {
                    let known = self.advance_to(&name, &mut current)?;
                    let sent = self.send_entry(&entry, &name, known).map_err(at(walk.path()))?;
                    current.sent.push((name, sent));
                }
                WalkStep::Leave(folder) => {
                    current.earlier.try_for_each(|(gone, _)| self.remove(&gone))?;
                    // The next pass corrects a folder that was moved during this one.
                    let attributes =
                        folder.as_ref().map(attributes::read).transpose().map_err(at(walk.path()))?;
                    self.batch.push(Change::LeaveFolder(attributes.unwrap_or_default()))?;
                    let Some(parent) = parents.pop() else { break };
                    let left = std::mem::replace(&mut current, parent);
                    current.sent.push((name, SentEntry::Folder(left.sent)));
                }
            }
        }
        Ok(current.sent)
    }

    /// Removes the receiver's entries that the walk has passed over, and returns the one with this name.
    fn advance_to(&mut self, name: &OsStr, folder: &mut EnteredFolder) -> io::Result<Option<SentEntry>> {
        while let Some((gone, _)) = folder.earlier.next_if(|(known, _)| known.as_os_str() < name) {
            self.remove(&gone)?;
        }
        Ok(folder.earlier.next_if(|(known, _)| known == name).map(|(_, entry)| entry))
    }

    fn send_entry(
        &mut self,
        entry: &TreeEntry,
        name: &OsStr,
        known: Option<SentEntry>,
    ) -> io::Result<SentEntry> {
        if !entry.metadata.is_file() {
            self.send_special(entry, name, known)
        } else if self.shared.takes(&entry.metadata) {
            self.send_link(entry, name, known)
        } else {
            self.send_file(entry, name, known)
        }
    }

    fn send_file(
        &mut self,
        entry: &TreeEntry,
        name: &OsStr,
        known: Option<SentEntry>,
    ) -> io::Result<SentEntry> {
        let mut content = match known {
            Some(SentEntry::File(content)) => content,
            other => self.remove_known(name, other).map(|()| SentFile::default())?,
        };
        let place = open_file::File::Name(name_bytes(name));
        content.update(entry, place, self.start, self.block_size, &mut self.batch)?;
        Ok(SentEntry::File(content))
    }

    fn send_link(
        &mut self,
        entry: &TreeEntry,
        name: &OsStr,
        known: Option<SentEntry>,
    ) -> io::Result<SentEntry> {
        let number = self.shared.number_of(&entry.metadata);
        let SharedFiles { by_number, passes, .. } = &mut *self.shared;
        let file = by_number.entry(number).or_default();
        if file.pass != *passes {
            file.pass = *passes;
            let place = open_file::File::Shared(number);
            file.content.update(entry, place, self.start, self.block_size, &mut self.batch)?;
        }
        if !matches!(known, Some(SentEntry::Link(known)) if known == number) {
            self.remove_known(name, known)?;
            self.batch.push(Change::CreateLink(HardLink { name: name_bytes(name), shared: number }))?;
        }
        Ok(SentEntry::Link(number))
    }

    fn send_special(
        &mut self,
        entry: &TreeEntry,
        name: &OsStr,
        known: Option<SentEntry>,
    ) -> io::Result<SentEntry> {
        let version = self.start.version(&entry.metadata);
        if !matches!(known, Some(SentEntry::Special(known)) if version.is_some() && known == version) {
            self.remove_known(name, known)?;
            let link_target = if entry.metadata.is_symlink() { entry.link_target()? } else { Vec::new() };
            self.batch.push(Change::CreateSpecial(SpecialFile {
                name: name_bytes(name),
                attributes: Some(attributes::read(entry)?),
                link_target: link_target.into(),
                device: entry.metadata.rdev(),
            }))?;
        }
        Ok(SentEntry::Special(version))
    }

    fn remove_nameless_files(&mut self) -> io::Result<()> {
        let SharedFiles { by_number, passes, .. } = &mut *self.shared;
        let mut nameless = by_number.extract_if(|_, file| file.pass != *passes);
        nameless.try_for_each(|(number, _)| self.batch.push(Change::RemoveShared(number)))
    }

    fn remove_known(&mut self, name: &OsStr, known: Option<SentEntry>) -> io::Result<()> {
        if known.is_some() { self.remove(name) } else { Ok(()) }
    }

    fn remove(&mut self, name: &OsStr) -> io::Result<()> {
        self.batch.push(Change::Remove(name_bytes(name)))
    }
}

fn name_bytes(name: &OsStr) -> Bytes {
    Bytes::copy_from_slice(name.as_bytes())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_file_is_read_again_only_if_it_has_changed_or_was_new() {
        let folder = tempfile::tempdir().expect("a folder");
        let [first, second] = ["a", "b"].map(|name| folder.path().join(name));
        fs::write(&first, "1").and(fs::write(&second, "1")).expect("written");
        let written_at = fs::metadata(&first).expect("a file").ctime().unsigned_abs();
        let mut sender = TreeSender::new(folder.path(), 2);
        let mut count_read_files = |age_seconds: u64| {
            let mut count = 0;
            let mut send = |part: TreeChanges| {
                count +=
                    part.changes.iter().filter(|it| matches!(it.change, Some(Change::OpenFile(_)))).count();
                Ok(())
            };
            let root = TreeEntry::open_root(folder.path()).expect("opened");
            let start = PassStart { unix_seconds: written_at + age_seconds };
            sender.send_pass_from(root, start, &mut send).expect("sent");
            count
        };
        assert_eq!([1, 1000, 1000].map(&mut count_read_files), [2, 2, 0]);
        fs::write(&second, "22").expect("written");
        assert_eq!(count_read_files(1000), 1);
    }
}
