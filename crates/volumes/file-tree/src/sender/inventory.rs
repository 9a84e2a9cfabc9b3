//! Lets a new sender go on with the copy that another one has begun. The receiver lists what its disk has, with a hash
//! of each block, and the sender takes that as what it has sent. So neither has to remember anything, and a copy that a
//! power failure has damaged is repaired too.

use std::collections::HashMap;
use std::ffi::{OsStr, OsString};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;

use prost::Message as _;
use xebec_node_rpc::v1::copy_entry::Entry;
use xebec_node_rpc::v1::{CopyEntry, CopyInventory, HardLink};

use super::content::{BlockSize, SentFile, hash_blocks};
use super::{SentEntry, SentFolder, SharedFile, TreeSender, name_bytes};
use crate::entry::{TreeEntry, at, check_depth};
use crate::walk::{TreeWalk, WalkOrder, WalkStep};

const PART_BYTES: usize = 256 << 10;
/// The sender holds all of it in memory. It suffices for ten million files.
const MAX_INVENTORY_BYTES: usize = 1 << 30;

/// Lists the shared files, and then the tree.
pub(crate) fn send_inventory(
    copy: TreeEntry,
    shared: TreeEntry,
    total_bytes: u64,
    send: &mut dyn FnMut(CopyInventory) -> io::Result<()>,
) -> io::Result<()> {
    let block_size = BlockSize::for_tree(total_bytes);
    let mut writer = InventoryWriter { send, entries: Vec::new(), size_bytes: 0, block_size };
    let mut numbers = HashMap::new();
    let mut walk = TreeWalk::new(shared, WalkOrder::FoldersLast);
    while let Some(WalkStep::Entry(file)) = walk.next_step()? {
        if let Some(number) = walk.name().to_str().and_then(|name| name.parse().ok()) {
            numbers.insert(file.inode(), number);
            writer.add_file(Entry::SharedFile(number), &file).map_err(at(walk.path()))?;
        }
    }
    let mut walk = TreeWalk::new(copy, WalkOrder::ByName);
    while let Some(step) = walk.next_step()? {
        let name = name_bytes(walk.name());
        let WalkStep::Entry(entry) = step else {
            writer.add(Entry::LeaveFolder(true))?;
            continue;
        };
        if entry.metadata.is_dir() {
            writer.add(Entry::EnterFolder(name))?;
            walk.enter_for_copy(entry)?;
        } else if let Some(&shared) = numbers.get(&entry.inode()) {
            writer.add(Entry::Link(HardLink { name, shared }))?;
        } else if entry.metadata.is_file() && entry.metadata.nlink() == 1 {
            writer.add_file(Entry::File(name), &entry).map_err(at(walk.path()))?;
        } else {
            writer.add(Entry::Other(name))?;
        }
    }
    writer.send_part(true)
}

struct InventoryWriter<'a> {
    send: &'a mut dyn FnMut(CopyInventory) -> io::Result<()>,
    entries: Vec<CopyEntry>,
    size_bytes: usize,
    block_size: BlockSize,
}

impl InventoryWriter<'_> {
    fn add_file(&mut self, place: Entry, file: &TreeEntry) -> io::Result<()> {
        self.add(place)?;
        hash_blocks(file, self.block_size, |block| self.add(Entry::Block(block)))
    }

    fn add(&mut self, entry: Entry) -> io::Result<()> {
        let entry = CopyEntry { entry: Some(entry) };
        self.size_bytes += entry.encoded_len();
        self.entries.push(entry);
        if self.size_bytes >= PART_BYTES { self.send_part(false) } else { Ok(()) }
    }

    fn send_part(&mut self, is_last: bool) -> io::Result<()> {
        self.size_bytes = 0;
        (self.send)(CopyInventory { entries: std::mem::take(&mut self.entries), is_last })
    }
}

/// How far a sender has read an inventory.
#[derive(Default)]
pub(super) struct InventoryReader {
    /// The folders that have been entered, each with the entries of its parent so far.
    entered: Vec<(OsString, SentFolder)>,
    /// The shared file that the next blocks belong to. Otherwise they belong to the last entry.
    shared_file: Option<u64>,
    size_bytes: usize,
}

impl TreeSender {
    /// Takes the next part of the inventory of a receiver's copy, before the first pass. Both must have the same
    /// `total_bytes`.
    ///
    /// # Errors
    /// If no receiver would send this part.
    pub fn learn(&mut self, part: CopyInventory) -> io::Result<()> {
        self.inventory.size_bytes += part.encoded_len();
        if self.inventory.size_bytes > MAX_INVENTORY_BYTES {
            return Err(invalid("has more than 1 GiB"));
        }
        for entry in part.entries {
            self.learn_entry(entry.entry.ok_or_else(|| invalid("has an unknown entry: upgrade this node"))?)?;
        }
        if part.is_last && !self.inventory.entered.is_empty() {
            Err(invalid("ends too early"))
        } else {
            Ok(())
        }
    }

    /// Meanwhile, `sent` has the entries of the folder that was entered last.
    fn learn_entry(&mut self, entry: Entry) -> io::Result<()> {
        let Self { inventory, sent, shared, .. } = self;
        let owned = |name: &[u8]| OsStr::from_bytes(name).to_owned();
        if !matches!(entry, Entry::Block(_)) {
            inventory.shared_file = None;
        }
        match entry {
            Entry::EnterFolder(name) => {
                check_depth(inventory.entered.len() + 1)?;
                inventory.entered.push((owned(&name), std::mem::take(sent)));
            }
            Entry::LeaveFolder(_) => {
                if let Some((name, siblings)) = inventory.entered.pop() {
                    let entries = std::mem::replace(sent, siblings);
                    sent.push((name, SentEntry::Folder(entries)));
                }
            }
            Entry::File(name) => sent.push((owned(&name), SentEntry::File(SentFile::default()))),
            Entry::Link(link) => sent.push((owned(&link.name), SentEntry::Link(link.shared))),
            Entry::Other(name) => sent.push((owned(&name), SentEntry::Special(None))),
            Entry::SharedFile(number) => {
                shared.by_number.insert(number, SharedFile::default());
                inventory.shared_file = Some(number);
            }
            Entry::Block(block) => {
                let shared_file = inventory.shared_file.and_then(|number| shared.by_number.get_mut(&number));
                match (shared_file, sent.last_mut()) {
                    (Some(SharedFile { content, .. }), _) | (None, Some((_, SentEntry::File(content)))) => {
                        content.add_block(block);
                    }
                    _ => return Err(invalid("has a block of no file")),
                }
            }
        }
        Ok(())
    }
}

fn invalid(fault: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("the list of the other node's copy {fault}"))
}
