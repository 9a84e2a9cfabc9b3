//! The storage as rustic sees it: calls to the master.
//!
//! rustic saves a snapshot after each pass, also if it could not read some files. So a snapshot stays here as a
//! *draft*, on which the next pass builds, unless it is published.

use std::collections::{HashMap, VecDeque};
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
        self.call(FileType::Snapshot, &id, Action::Write(content))?;
        Ok(id)
    }

    fn call(&self, file_type: FileType, id: &Id, action: Action) -> Result<StorageAnswer> {
        let kind = match file_type {
            FileType::Config => RepositoryFileKind::Config,
            FileType::Key => RepositoryFileKind::Key,
            FileType::Snapshot => RepositoryFileKind::Snapshot,
            FileType::Index => RepositoryFileKind::Index,
            FileType::Pack => RepositoryFileKind::Pack,
        };
        self.parent.call(StorageCall {
            number: 0,
            kind: kind.into(),
            id: id.to_hex().to_string(),
            action: Some(action),
        })
    }

    fn read(&self, file_type: FileType, id: &Id, offset: u32, length: u32) -> Result<Bytes> {
        let answer = self.call(file_type, id, Action::Read(StorageRange { offset, length }))?;
        answer
            .content
            .with_context(|| format!("the repository lacks {}/{}", file_type.dirname(), id.to_hex().as_str()))
    }

    /// One thread at a time, because the next one mostly needs the same window.
    fn read_from_window(&self, pack: &Id, offset: u32, length: u32) -> Result<Bytes> {
        let mut windows = lock(&self.windows);
        let find = |(index, window): (usize, &PackWindow)| Some((index, window.find(pack, offset, length)?));
        let found = windows.iter().enumerate().find_map(find);
        if let Some((index, part)) = found {
            windows.make_contiguous()[..=index].rotate_right(1);
            return Ok(part);
        }
        windows.truncate(KEPT_WINDOWS - 1);
        let start = offset - offset % WINDOW_BYTES;
        let window_bytes = WINDOW_BYTES.max(offset - start + length);
        let window = PackWindow {
            pack: *pack,
            offset: start,
            content: self.read(FileType::Pack, pack, start, window_bytes)?,
        };
        let part = window.find(pack, offset, length).with_context(|| cut_off(pack))?;
        windows.push_front(window);
        Ok(part)
    }
}

impl ReadBackend for MasterBackend {
    fn location(&self) -> String {
        "the target".to_owned()
    }

    fn list_with_size(&self, file_type: FileType) -> RusticResult<Vec<(Id, u32)>> {
        let sizes = self.call(file_type, &Id::default(), Action::List(true)).map_err(to_rustic)?.sizes;
        sizes.into_iter().map(|(id, size)| Ok((id.parse()?, size))).collect()
    }

    fn read_full(&self, file_type: FileType, id: &Id) -> RusticResult<Bytes> {
        let draft = lock(&self.drafts).by_id.get(id).cloned();
        draft.map_or_else(|| self.read(file_type, id, 0, u32::MAX), Ok).map_err(to_rustic)
    }

    fn read_partial(
        &self,
        file_type: FileType,
        id: &Id,
        _: bool,
        offset: u32,
        length: u32,
    ) -> RusticResult<Bytes> {
        if file_type == FileType::Pack && length < WINDOW_BYTES / 4 {
            return self.read_from_window(id, offset, length).map_err(to_rustic);
        }
        let read_whole = || {
            let content = self.read(file_type, id, offset, length)?;
            ensure!(content.len() == length as usize, cut_off(id));
            Ok(content)
        };
        read_whole().map_err(to_rustic)
    }

    fn warmup_path(&self, _: FileType, id: &Id) -> String {
        id.to_hex().to_string()
    }
}

impl WriteBackend for MasterBackend {
    fn write_bytes(&self, file_type: FileType, id: &Id, _: bool, content: BytesList) -> RusticResult<()> {
        let content = Bytes::from(content.into_vec().concat());
        if file_type != FileType::Snapshot {
            return self.call(file_type, id, Action::Write(content)).map(drop).map_err(to_rustic);
        }
        let mut drafts = lock(&self.drafts);
        drafts.by_id.insert(*id, content);
        drafts.newest = *id;
        Ok(())
    }

    fn remove(&self, file_type: FileType, id: &Id, _: bool) -> RusticResult<()> {
        self.call(file_type, id, Action::Remove(true)).map(drop).map_err(to_rustic)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn cut_off(id: &Id) -> String {
    format!("the repository's file {} is cut off", id.to_hex().as_str())
}

fn to_rustic(error: anyhow::Error) -> Box<RusticError> {
    RusticError::new(ErrorKind::Backend, format!("{error:#}"))
}
