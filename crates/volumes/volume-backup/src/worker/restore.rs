//! Writes the files of a backup into the scratch folder, as a [`TreeReceiver`] does for a move.
//!
//! rustic's own restore goes by paths, and only logs an owner or a mode that it cannot set. Here nothing in a
//! snapshot leads outside the copy, and any failure ends the job.

use std::collections::HashMap;
use std::io::{self, Write};
use std::os::unix::ffi::OsStrExt;
use std::panic::resume_unwind;
use std::thread;

use anyhow::{Context as _, Result};
use bytes::Bytes;
use rustic_core::repofile::{BlobType, Node, NodeType, SnapshotFile};
use rustic_core::{BlobId, DataId, IndexedFullStatus, Repository};
use xebec_file_tree::TreeReceiver;
use xebec_node_rpc::v1::tree_change::Change;
use xebec_node_rpc::v1::{
    CloseFile, FileBlock, HardLink, OpenFile, SpecialFile, TreeChange, TreeChanges, open_file,
};
use xebec_rpc::v1::VolumeBackup;

use super::parent_link::ParentLink;
use super::repository::{PlainError as _, RepositoryAccess};
use super::{ScratchFolder, nodes, record};
use crate::worker_channel::MAX_OPEN_CALLS;

/// Zeros become a hole from this length on.
const BLOCK_BYTES: usize = 4096;
static ZEROS: [u8; BLOCK_BYTES] = [0; BLOCK_BYTES];

pub(super) fn run(
    parent: &ParentLink,
    repository: &RepositoryAccess,
    scratch: &ScratchFolder,
    backup: &VolumeBackup,
) -> Result<()> {
    let repository = repository.open()?.to_indexed().plain()?;
    let snapshot: SnapshotFile = repository.get_file(&backup.id.parse().plain()?).plain()?;
    let root = repository.node_from_path(snapshot.tree, &record::root_path(backup)).plain()?;
    let copy = CopyWriter { parent, scratch, receiver: TreeReceiver::new(&scratch.path)?, offset: 0 };
    let mut restore = TreeRestore { repository: &repository, copy, shared_files: HashMap::new() };
    restore.fill_folder(&root)?;
    let mut receiver = restore.copy.receiver;
    receiver.apply(TreeChanges { ends_pass: true, ..TreeChanges::default() })?;
    Ok(receiver.finish().map(drop)?)
}

struct TreeRestore<'a> {
    repository: &'a Repository<IndexedFullStatus>,
    copy: CopyWriter<'a>,
    /// The numbers of the files with several names.
    shared_files: HashMap<FileIdentity, u64>,
}

/// During a backup without a pause, another file can get the inode of a removed one.
#[derive(PartialEq, Eq, Hash)]
struct FileIdentity {
    device: u64,
    inode: u64,
    content: Option<Vec<DataId>>,
}

impl TreeRestore<'_> {
    /// Fills the receiver's current folder, and leaves it.
    fn fill_folder(&mut self, folder: &Node) -> Result<()> {
        let tree =
            self.repository.get_tree(&folder.subtree.context("a folder has no list of entries")?).plain()?;
        tree.nodes.iter().try_for_each(|node| self.restore_entry(node))?;
        Ok(self.copy.apply(Change::LeaveFolder(nodes::to_attributes(folder)))?)
    }

    fn restore_entry(&mut self, node: &Node) -> Result<()> {
        let name = Bytes::copy_from_slice(node.name().as_bytes());
        let mut special = SpecialFile { name: name.clone(), ..SpecialFile::default() };
        match &node.node_type {
            NodeType::Dir => {
                self.copy.apply(Change::EnterFolder(name))?;
                return self.fill_folder(node);
            }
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
        Ok(self.copy.apply(Change::CreateLink(HardLink { name, shared }))?)
    }

    fn restore_file(&mut self, node: &Node, place: open_file::File) -> Result<()> {
        self.copy.apply(Change::OpenFile(OpenFile { file: Some(place) }))?;
        self.copy.offset = 0;
        let content = node.content.as_deref().unwrap_or_default();
        if let [only] = content {
            // Many small files are copies of each other.
            let chunk = self.repository.get_blob_cached(&BlobId::from(**only), BlobType::Data).plain()?;
            self.copy.write_all(&chunk)?;
        } else {
            for ids in content.chunks(MAX_OPEN_CALLS) {
                self.read_chunks(ids)?.iter().try_for_each(|chunk| self.copy.write_all(chunk))?;
            }
        }
        let end = CloseFile { size_bytes: node.meta.size, attributes: Some(nodes::to_attributes(node)) };
        Ok(self.copy.apply(Change::CloseFile(end))?)
    }

    /// All at once, since each may wait for a distant target.
    fn read_chunks(&self, ids: &[DataId]) -> Result<Vec<Bytes>> {
        let repository = self.repository;
        let read = |id: &DataId| repository.cat_blob(BlobType::Data, &id.to_hex()).plain();
        thread::scope(|scope| {
            let readers = Vec::from_iter(ids.iter().map(|id| scope.spawn(move || read(id))));
            readers
                .into_iter()
                .map(|reader| reader.join().unwrap_or_else(|panic| resume_unwind(panic)))
                .collect()
        })
    }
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
        let is_zeros = |block: &[u8]| *block == ZEROS[..block.len()];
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
