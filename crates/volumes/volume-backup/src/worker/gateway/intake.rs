//! Stores what a node uploads. Each blob must have the hash of its name, because other claims may come to share it.

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use rustic_core::repofile::BlobType;
use rustic_core::{FileType, Id};
use xebec_node_rpc::v1::RepositoryFileKind as FileKind;

use super::NodeGateway;
use crate::worker::format::{IndexFile, IndexedPack, NewPack, read_header};

const MALFORMED: &str = "the node has sent a damaged pack: check its memory";

impl NodeGateway {
    /// A chunk that the target has is left out. A tree is not, since its stored copy may be the one that is damaged.
    pub(super) fn add_pack(&self, id: Id, content: &[u8]) -> Result<()> {
        let blobs = read_header(&self.node_cipher, content, content.len().try_into()?).context(MALFORMED)?;
        let mut pack = NewPack::default();
        for blob in &blobs {
            let plain = blob.cut_from(content).and_then(|sealed| self.node_cipher.unseal(sealed));
            let plain = plain.context(MALFORMED)?;
            ensure!(blob.expand(&plain).is_some(), MALFORMED);
            if blob.kind == BlobType::Tree || self.view().stored.find_number(blob.kind, blob.id).is_none() {
                pack.add(blob, &self.store.cipher.seal(&plain)?)?;
            }
        }
        if pack.size_bytes() > 0 {
            let (content, blobs) = pack.finish(&self.store.cipher)?;
            let id = self.store.write_or_end_job(FileType::Pack, content)?;
            let mut view = self.view_mut();
            view.stored.add_pack(id, blobs.clone())?;
            view.unindexed.push(IndexedPack { id, blobs, time: None });
        }
        self.view_mut().add_pack(id, blobs);
        Ok(())
    }

    /// The node's own file only goes back to it. The target gets one that lists what has really been stored.
    pub(super) fn add_index_file(&self, id: Id, content: Bytes) -> Result<()> {
        let packs = std::mem::take(&mut self.view_mut().unindexed);
        if !packs.is_empty() {
            let file = IndexFile { packs, ..IndexFile::default() };
            let sealed = self.store.cipher.seal_file(&file, self.store.may_compress)?;
            self.store.write_or_end_job(FileType::Index, sealed)?;
        }
        let mut view = self.view_mut();
        view.stored.locate_blobs();
        view.add_file(FileKind::Index, id, content);
        Ok(())
    }
}
