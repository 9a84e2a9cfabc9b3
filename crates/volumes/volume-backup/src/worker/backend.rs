//! The storage as a worker and rustic see it: calls to the master.
//!
//! rustic saves a snapshot after each pass, also if it could not read some files. So a snapshot stays here as a
//! *draft*, on which the next pass builds, unless it is published.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use rustic_core::{BytesList, ErrorKind, FileType, Id, ReadBackend, RusticError, RusticResult, WriteBackend};
use xebec_node_rpc::v1::storage_call::Action;
use xebec_node_rpc::v1::{RepositoryFileKind, StorageAnswer, StorageCall, StorageRange};

use super::parent_link::ParentLink;

/// Small files and the lists of folders lie next to those that are read next. So a small read fetches this much.
const WINDOW_BYTES: u32 = 1 << 20;
const KEPT_WINDOWS: usize = 8;

pub(super) struct MasterBackend {
    parent: Arc<ParentLink>,
    /// The most recently used comes first.
    windows: Mutex<VecDeque<PackWindow>>,
    drafts: Mutex<DraftSnapshots>,
}

#[derive(Default)]
struct DraftSnapshots {
    by_id: HashMap<Id, Bytes>,
    newest: Id,
}

struct PackWindow {
    pack: Id,
    offset: u32,
    content: Bytes,
}

impl PackWindow {
    fn find(&self, pack: &Id, offset: u32, length: u32) -> Option<Bytes> {
        let start = offset.checked_sub(self.offset)? as usize;
        let end = start + length as usize;
        (self.pack == *pack && end <= self.content.len()).then(|| self.content.slice(start..end))
    }
}

impl MasterBackend {
    pub(super) fn new(parent: Arc<ParentLink>) -> Self {
        Self { parent, windows: Mutex::default(), drafts: Mutex::default() }
    }

    /// Sends the snapshot that was saved last to the target, and returns its ID.
    pub(super) fn publish_snapshot(&self) -> Result<Id> {
        let id = lock(&self.drafts).newest;
        let content = lock(&self.drafts).by_id.get(&id).cloned().context("no snapshot was saved")?;
        self.write(FileType::Snapshot, &id, content)?;
        Ok(id)
    }

    /// The size of each file.
    pub(super) fn list_files(&self, file_type: FileType) -> Result<BTreeMap<Id, u32>> {
        let sizes = self.call(file_type, &Id::default(), Action::List(true))?.sizes;
        sizes.into_iter().map(|(id, size)| Ok((id.parse()?, size))).collect()
    }

    /// `None` if the file is missing. It ends where the file does.
    pub(super) fn read(
        &self,
        file_type: FileType,
        id: &Id,
        offset: u32,
        length: u32,
    ) -> Result<Option<Bytes>> {
        Ok(self.call(file_type, id, Action::Read(StorageRange { offset, length }))?.content)
    }

    /// `None` if the pack is missing, or ends too early.
    pub(super) fn read_in_pack(&self, pack: &Id, offset: u32, length: u32) -> Result<Option<Bytes>> {
        if length < WINDOW_BYTES / 4 {
            return self.read_from_window(pack, offset, length);
        }
        Ok(self
            .read(FileType::Pack, pack, offset, length)?
            .filter(|content| content.len() == length as usize))
    }

    pub(super) fn write(&self, file_type: FileType, id: &Id, content: Bytes) -> Result<()> {
        self.call(file_type, id, Action::Write(content)).map(drop)
    }

    /// Any other call that fails ends the job, because rustic passes over some errors.
    pub(super) fn try_write(&self, file_type: FileType, id: &Id, content: Bytes) -> Result<()> {
        let call = StorageCall { may_fail: true, ..new_call(file_type, id, Action::Write(content)) };
        let failure = self.parent.call(call)?.failure;
        ensure!(failure.is_empty(), failure);
        Ok(())
    }

    pub(super) fn remove_file(&self, file_type: FileType, id: &Id) -> Result<()> {
        self.call(file_type, id, Action::Remove(true)).map(drop)
    }

    fn call(&self, file_type: FileType, id: &Id, action: Action) -> Result<StorageAnswer> {
        self.parent.call(new_call(file_type, id, action))
    }

    /// One thread at a time, because the next one mostly needs the same window.
    fn read_from_window(&self, pack: &Id, offset: u32, length: u32) -> Result<Option<Bytes>> {
        let mut windows = lock(&self.windows);
        let find = |(index, window): (usize, &PackWindow)| Some((index, window.find(pack, offset, length)?));
        let found = windows.iter().enumerate().find_map(find);
        if let Some((index, part)) = found {
            windows.make_contiguous()[..=index].rotate_right(1);
            return Ok(Some(part));
        }
        windows.truncate(KEPT_WINDOWS - 1);
        let start = offset - offset % WINDOW_BYTES;
        let window_bytes = WINDOW_BYTES.max(offset - start + length);
        let Some(content) = self.read(FileType::Pack, pack, start, window_bytes)? else { return Ok(None) };
        let window = PackWindow { pack: *pack, offset: start, content };
        let part = window.find(pack, offset, length);
        windows.push_front(window);
        Ok(part)
    }
}

impl ReadBackend for MasterBackend {
    fn location(&self) -> String {
        "the target".to_owned()
    }

    fn list_with_size(&self, file_type: FileType) -> RusticResult<Vec<(Id, u32)>> {
        self.list_files(file_type).map(Vec::from_iter).map_err(to_rustic)
    }

    fn read_full(&self, file_type: FileType, id: &Id) -> RusticResult<Bytes> {
        let draft = lock(&self.drafts).by_id.get(id).cloned();
        draft.map_or_else(|| expect_found(file_type, id, self.read(file_type, id, 0, u32::MAX)), Ok)
    }

    fn read_partial(
        &self,
        file_type: FileType,
        id: &Id,
        _: bool,
        offset: u32,
        length: u32,
    ) -> RusticResult<Bytes> {
        // rustic reads only packs in parts.
        expect_found(file_type, id, self.read_in_pack(id, offset, length))
    }

    fn warmup_path(&self, _: FileType, id: &Id) -> String {
        id.to_hex().to_string()
    }
}

impl WriteBackend for MasterBackend {
    fn write_bytes(&self, file_type: FileType, id: &Id, _: bool, content: BytesList) -> RusticResult<()> {
        let content = Bytes::from(content.into_vec().concat());
        // A repository also opens at a target that takes no further key.
        if file_type == FileType::Key {
            return self.try_write(file_type, id, content).map_err(to_rustic);
        }
        if file_type != FileType::Snapshot {
            return self.write(file_type, id, content).map_err(to_rustic);
        }
        let mut drafts = lock(&self.drafts);
        drafts.by_id.insert(*id, content);
        drafts.newest = *id;
        Ok(())
    }

    fn remove(&self, file_type: FileType, id: &Id, _: bool) -> RusticResult<()> {
        self.remove_file(file_type, id).map_err(to_rustic)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn new_call(file_type: FileType, id: &Id, action: Action) -> StorageCall {
    let kind = match file_type {
        FileType::Config => RepositoryFileKind::Config,
        FileType::Key => RepositoryFileKind::Key,
        FileType::Snapshot => RepositoryFileKind::Snapshot,
        FileType::Index => RepositoryFileKind::Index,
        FileType::Pack => RepositoryFileKind::Pack,
    };
    StorageCall {
        kind: kind.into(),
        id: id.to_hex().to_string(),
        action: Some(action),
        ..StorageCall::default()
    }
}

pub(super) fn file_name(file_type: FileType, id: &Id) -> String {
    format!("{}/{}", file_type.dirname(), id.to_hex().as_str())
}

fn expect_found(file_type: FileType, id: &Id, read: Result<Option<Bytes>>) -> RusticResult<Bytes> {
    let lost = || format!("the repository's file {} is missing or cut off", file_name(file_type, id));
    read.and_then(|content| content.with_context(lost)).map_err(to_rustic)
}

fn to_rustic(error: anyhow::Error) -> Box<RusticError> {
    RusticError::new(ErrorKind::Backend, format!("{error:#}"))
}
