//! Writes the files of a backup into the scratch folder, as a [`TreeReceiver`] does for a move.
//!
//! rustic's own restore goes by paths, and only logs an owner or a mode that it cannot set. Here nothing in a
//! snapshot leads outside the copy, and any failure ends the job.
//!
//! The folder may have what an earlier attempt has written. The chunks there that have the right hash are not fetched.

use std::collections::HashMap;
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt as _;

use anyhow::Result;
use bytes::Bytes;
use rustic_core::repofile::{BlobType, Node, NodeType};
use rustic_core::{DataId, Id};
use xebec_file_tree::TreeReceiver;
use xebec_node_rpc::v1::tree_change::Change;
use xebec_node_rpc::v1::{
    CloseFile, FileBlock, HardLink, OpenFile, SpecialFile, TreeChange, TreeChanges, open_file,
};
use xebec_rpc::v1::VolumeBackup;

use super::backup_reader::BackupReader;
use super::format::hash;
use super::parent_link::ParentLink;
use super::repository::RepositoryAccess;
use super::{ScratchFolder, nodes};
use crate::worker_channel::MAX_OPEN_CALLS;

/// Zeros become a hole from this length on.
pub(super) const BLOCK_BYTES: usize = 4096;
static ZEROS: [u8; BLOCK_BYTES] = [0; BLOCK_BYTES];
/// Many small files are copies of each other, and all chunks of a hole are alike. So recent chunks are kept.
const CACHED_BYTES: usize = 32 << 20;

pub(super) fn run(
    parent: &ParentLink,
    repository: &RepositoryAccess,
    scratch: &ScratchFolder,
    backup: &VolumeBackup,
) -> Result<()> {
    let (reader, root) = BackupReader::open(repository.open_store()?, backup)?;
    let copy = CopyWriter { parent, scratch, receiver: TreeReceiver::new(&scratch.path)?, offset: 0 };
    let mut restore =
        TreeRestore { reader, copy, shared_files: HashMap::new(), cached: HashMap::new(), cached_bytes: 0 };
    restore.restore_tree(root)?;
    let mut receiver = restore.copy.receiver;
    receiver.apply(TreeChanges { ends_pass: true, ..TreeChanges::default() })?;
    Ok(receiver.finish().map(drop)?)
}

struct TreeRestore<'a> {
    reader: BackupReader,
    copy: CopyWriter<'a>,
    /// The numbers of the files with several names.
    shared_files: HashMap<FileIdentity, u64>,
    cached: HashMap<Id, Bytes>,
    cached_bytes: usize,
}

/// During a backup without a pause, another file can get the inode of a removed one.
#[derive(PartialEq, Eq, Hash)]
struct FileIdentity {
    device: u64,
    inode: u64,
    content: Option<Vec<DataId>>,
}

impl TreeRestore<'_> {
    fn restore_tree(&mut self, root: Node) -> Result<()> {
        // From the root to the receiver's current folder, each with the entries that are left.
        let mut folders = vec![(self.reader.list(&root)?.into_iter(), root)];
        while let Some((entries, folder)) = folders.last_mut() {
            let Some(node) = entries.next() else {
                self.copy.apply(Change::LeaveFolder(nodes::to_attributes(folder)))?;
                folders.pop();
                continue;
            };
            self.create_entry(&node)?;
            if node.is_dir() {
                folders.push((self.reader.list(&node)?.into_iter(), node));
            }
        }
        Ok(())
    }

    /// The receiver stays in a new folder.
    fn create_entry(&mut self, node: &Node) -> Result<()> {
        let name = Bytes::copy_from_slice(node.name().as_bytes());
        let mut special = SpecialFile { name: name.clone(), ..SpecialFile::default() };
        match &node.node_type {
            NodeType::Dir => return Ok(self.copy.apply(Change::EnterFolder(name))?),
            NodeType::File if node.meta.links > 1 && node.meta.inode != 0 => {
                return self.restore_link(node, name);
            }
            NodeType::File => return self.restore_file(node, open_file::File::Name(name)),
            NodeType::Symlink { .. } => {
                special.link_target = Bytes::copy_from_slice(node.node_type.to_link().as_os_str().as_bytes());
            }
            NodeType::Dev { device } | NodeType::Chardev { device } => special.device = *device,
            NodeType::Fifo | NodeType::Socket => {}
        }
        special.attributes = Some(nodes::to_attributes(node));
        self.copy.apply(Change::Remove(name))?;
        Ok(self.copy.apply(Change::CreateSpecial(special))?)
    }

    fn restore_link(&mut self, node: &Node, name: Bytes) -> Result<()> {
        let next_number = self.shared_files.len() as u64;
        let identity = FileIdentity {
            device: node.meta.device_id,
            inode: node.meta.inode,
            content: node.content.clone(),
        };
        let shared = *self.shared_files.entry(identity).or_insert(next_number);
        if shared == next_number {
            self.restore_file(node, open_file::File::Shared(shared))?;
        }
        self.copy.apply(Change::Remove(name.clone()))?;
        Ok(self.copy.apply(Change::CreateLink(HardLink { name, shared }))?)
    }

    fn restore_file(&mut self, node: &Node, place: open_file::File) -> Result<()> {
        self.copy.apply(Change::OpenFile(OpenFile { file: Some(place) }))?;
        let mut missing = node.content.as_deref().unwrap_or_default();
        let reader = &self.reader;
        self.copy.offset =
            self.copy.receiver.keep_start(|file| skip_present_chunks(reader, file, &mut missing))?;
        self.copy.parent.count_done(self.copy.offset.try_into()?);
        for ids in missing.chunks(MAX_OPEN_CALLS) {
            self.cache_chunks(ids)?;
            ids.iter().try_for_each(|id| self.copy.write_all(&self.cached[&**id]))?;
        }
        let end = CloseFile { size_bytes: node.meta.size, attributes: Some(nodes::to_attributes(node)) };
        Ok(self.copy.apply(Change::CloseFile(end))?)
    }

    fn cache_chunks(&mut self, ids: &[DataId]) -> Result<()> {
        if self.cached_bytes > CACHED_BYTES {
            self.cached.clear();
            self.cached_bytes = 0;
        }
        let mut missing =
            Vec::from_iter(ids.iter().map(|id| **id).filter(|id| !self.cached.contains_key(id)));
        missing.dedup();
        for (id, chunk) in missing.iter().zip(self.reader.read(BlobType::Data, &missing)?) {
            self.cached_bytes += chunk.len().max(BLOCK_BYTES);
            self.cached.insert(*id, chunk);
        }
        Ok(())
    }
}

/// Takes the chunks with which a file begins off `missing`, and returns their length.
fn skip_present_chunks(reader: &BackupReader, file: &File, missing: &mut &[DataId]) -> u64 {
    let mut offset = 0;
    let mut content = Vec::new();
    while let [id, rest @ ..] = *missing
        && let Some(chunk) = reader.find_chunk(**id)
    {
        content.resize(chunk.content_bytes(), 0);
        if file.read_exact_at(&mut content, offset).is_err() || hash(&content) != chunk.id {
            break;
        }
        offset += content.len() as u64;
        *missing = rest;
    }
    offset
}

pub(super) fn is_zeros(block: &[u8]) -> bool {
    *block == ZEROS[..block.len()]
}

/// Writes to the receiver's open file.
struct CopyWriter<'a> {
    parent: &'a ParentLink,
    scratch: &'a ScratchFolder,
    receiver: TreeReceiver,
    offset: u64,
}

impl CopyWriter<'_> {
    fn apply(&mut self, change: Change) -> io::Result<()> {
        self.receiver.apply(TreeChanges {
            changes: vec![TreeChange { change: Some(change) }],
            ..TreeChanges::default()
        })
    }
}

impl Write for CopyWriter<'_> {
    /// Takes the blocks up to the next start or end of a hole.
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let is_hole = bytes.chunks(BLOCK_BYTES).next().is_none_or(is_zeros);
        let alike = bytes.chunks(BLOCK_BYTES).take_while(|block| is_zeros(block) == is_hole);
        let length = alike.map(<[u8]>::len).sum();
        if !is_hole {
            self.scratch.check_room()?;
            let data = Bytes::copy_from_slice(&bytes[..length]);
            self.apply(Change::Write(FileBlock { offset: self.offset, data }))?;
        }
        self.offset += length as u64;
        self.parent.count_done(length);
        Ok(length)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
