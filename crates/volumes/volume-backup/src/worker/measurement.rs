//! Tells how much room the restore of a backup takes, before it begins. Holes take none.

use std::collections::{HashMap, HashSet};

use anyhow::Result;
use rustic_core::Id;
use rustic_core::repofile::{BlobType, Node, NodeType};
use xebec_node_rpc::v1::BackupRoom;
use xebec_rpc::v1::VolumeBackup;

use super::backup_reader::BackupReader;
use super::repository::RepositoryAccess;
use super::restore::{BLOCK_BYTES, is_zeros};

const BLOCK: u64 = BLOCK_BYTES as u64;
/// A chunk that compression has shortened by this factor may be mostly holes, and costs little to read.
const HOLLOW_FACTOR: u64 = 8;
/// An entry of an ext4 folder takes this much beside its name, at most. The blocks of a folder are at least half full.
const NAME_OVERHEAD_BYTES: u64 = 12;
/// A longer target of a link does not fit into its inode.
const INLINE_LINK_BYTES: usize = 59;
/// Nor do extended attributes that take more than this, each with its header.
const INLINE_ATTRIBUTE_BYTES: usize = 80;
const ATTRIBUTE_HEADER_BYTES: usize = 20;

struct Measurement {
    reader: BackupReader,
    /// The room of each chunk that was read.
    hollow_chunks: HashMap<Id, u64>,
    /// The devices and inodes of the files with several names.
    shared_files: HashSet<(u64, u64)>,
    room: BackupRoom,
}

pub(super) fn measure(repository: &RepositoryAccess, backup: &VolumeBackup) -> Result<BackupRoom> {
    let (reader, root) = BackupReader::open(repository.open_store()?, backup)?;
    let mut measurement = Measurement {
        reader,
        hollow_chunks: HashMap::new(),
        shared_files: HashSet::new(),
        room: BackupRoom::default(),
    };
    measurement.add(&root)?;
    let mut folders = vec![root];
    while let Some(folder) = folders.pop() {
        let mut name_bytes = 0;
        for node in measurement.reader.list(&folder)? {
            name_bytes += node.name().len() as u64 + NAME_OVERHEAD_BYTES;
            measurement.add(&node)?;
            if node.is_dir() {
                folders.push(node);
            }
        }
        measurement.room.data_bytes += (2 * name_bytes).max(1).next_multiple_of(BLOCK);
    }
    Ok(measurement.room)
}

impl Measurement {
    fn add(&mut self, node: &Node) -> Result<()> {
        let is_shared = node.is_file() && node.meta.links > 1 && node.meta.inode != 0;
        if is_shared && !self.shared_files.insert((node.meta.device_id, node.meta.inode)) {
            return Ok(());
        }
        self.room.inodes += 1;
        let attributes = node.meta.extended_attributes.iter();
        let attribute_bytes: usize = attributes
            .map(|it| ATTRIBUTE_HEADER_BYTES + it.name.len() + it.value.as_ref().map_or(0, Vec::len))
            .sum();
        if attribute_bytes > INLINE_ATTRIBUTE_BYTES {
            self.room.data_bytes += BLOCK;
        }
        if matches!(&node.node_type, NodeType::Symlink { linktarget, .. } if linktarget.len() > INLINE_LINK_BYTES)
        {
            self.room.data_bytes += BLOCK;
        }
        for chunk in node.content.iter().flatten() {
            self.room.data_bytes += self.measure_chunk(**chunk)?;
        }
        Ok(())
    }

    fn measure_chunk(&mut self, id: Id) -> Result<u64> {
        if let Some(blob) = self.reader.find_chunk(id)
            && let length = blob.content_bytes() as u64
            && (length <= BLOCK || length < HOLLOW_FACTOR * u64::from(blob.length))
        {
            return Ok(length.next_multiple_of(BLOCK));
        }
        if let Some(room_bytes) = self.hollow_chunks.get(&id) {
            return Ok(*room_bytes);
        }
        let chunk = self.reader.read(BlobType::Data, &[id])?.concat();
        let room_bytes = chunk.chunks(BLOCK_BYTES).filter(|block| !is_zeros(block)).count() as u64 * BLOCK;
        self.hollow_chunks.insert(id, room_bytes);
        Ok(room_bytes)
    }
}
