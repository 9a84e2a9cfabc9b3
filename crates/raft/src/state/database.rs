//! The sled database `state/`.
//!
//! | key | value |
//! |---|---|
//! | `o` + resource NUL namespace NUL name NUL + chunk number | an object, split into chunks |
//! | `m` | last applied, membership, revision, hash and the log's durable position: one sealed record |
//! | `e`, `r` | the last events, see [`crate::state::event_store`] |
//!
//! One batch updates objects, events and `m`, so the disk always holds one consistent state. sled's file never
//! shrinks by much. To give space back, or to store another state, a new file is written in `next/`, and one
//! rename puts it in the place of the old one.

use std::collections::BTreeSet;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

use prost::Message;
use sled::{Batch, IVec, Tree};
use xebec_files::{if_found, rename_durably};
use xebec_rpc::raft::v1;
use xebec_state::{Key, ObjectEntry, StateBuilder, encode_object};

use crate::disk::database::{self, DatabaseError};
use crate::disk::record_cipher::RecordCipher;
use crate::disk::{derived_files, space};
use crate::log::durable_position::DurablePosition;
use crate::state::event_store::EventStore;
use crate::state::reserve;
use crate::state::store::{AppliedState, LoadedState};
use crate::types::{self, StoredMembership};

pub(super) const STATE_RECORD_KEY: &[u8] = b"m";
const TREE: &str = "state";
/// The folder of a file that is being written.
pub(crate) const NEXT_FOLDER: &str = "next";
/// The space that is reserved for the growth of sled's file, so that heartbeats and deletions go on.
const GROWTH_BYTES: u64 = 24 << 20;
/// How many chunks a new database gets at a time.
const CHUNKS_PER_RUN: usize = 512;

#[derive(Clone, PartialEq, Message)]
pub(super) struct StateRecord {
    #[prost(message, optional, tag = "1")]
    pub(super) last: Option<v1::LogId>,
    #[prost(message, optional, tag = "2")]
    pub(super) membership_log_id: Option<v1::LogId>,
    #[prost(message, optional, tag = "3")]
    pub(super) membership: Option<v1::Membership>,
    #[prost(uint64, tag = "4")]
    pub(super) revision: u64,
    #[prost(fixed64, tag = "5")]
    pub(super) hash: u64,
    #[prost(message, optional, tag = "6")]
    pub(super) durable_position: Option<DurablePosition>,
    /// The newest revision without known events. Missing if the writer was a version that keeps no
    /// events. The events on disk are stale then.
    #[prost(uint64, optional, tag = "7")]
    pub(super) events_floor: Option<u64>,
}

/// The open database.
pub(crate) struct StateDatabase {
    path: PathBuf,
    cipher: RecordCipher,
    tree: Tree,
    events: EventStore,
    /// sled's file, and the length at which space was last reserved for it.
    file: File,
    reserved_at: Option<u64>,
    /// The bytes of the objects that were read or written since the database was opened.
    touched_bytes: u64,
    // sled closes the database only after every tree is dropped.
    _db: sled::Db,
}

impl StateDatabase {
    /// Opens or creates the database, and reads the state that it holds. The caller holds the log's lock.
    pub(crate) fn open(path: &Path, cipher: RecordCipher) -> Result<(Self, LoadedState), DatabaseError> {
        let mut database = Self::open_unread(path, cipher, EventStore::default())?;
        let (loaded, events) = load(&database.tree, &database.cipher)?;
        (database.events, database.touched_bytes) = (events, loaded.applied.state.object_bytes());
        Ok((database, loaded))
    }

    fn open_unread(path: &Path, cipher: RecordCipher, events: EventStore) -> Result<Self, DatabaseError> {
        let error = |source| DatabaseError::Sled { what: format!("open {}", path.display()), source };
        let io_error = |source: io::Error| error(source.into());
        if_found(fs::remove_dir_all(path.join(NEXT_FOLDER))).map_err(io_error)?;
        reserve::free_for_start(path).map_err(io_error)?;
        let db = database::open(path)?;
        let tree = db.open_tree(TREE).map_err(error)?;
        // The log may be purged up to this state, so it must be durable.
        database::sync(&db, path)?;
        let file = OpenOptions::new().write(true).open(path.join("db")).map_err(io_error)?;
        Ok(Self {
            path: path.to_owned(),
            cipher,
            tree,
            events,
            file,
            reserved_at: None,
            touched_bytes: 0,
            _db: db,
        })
    }

    /// Stores a state in the place of whatever the folder holds. `previous` stays open until the new file is
    /// on disk, and after a failure before that.
    pub(crate) fn create(
        path: &Path,
        cipher: &RecordCipher,
        applied: &AppliedState,
        durable_position: DurablePosition,
        previous: &mut Option<Self>,
    ) -> io::Result<Self> {
        let next = path.join(NEXT_FOLDER);
        if_found(fs::remove_dir_all(&next))?;
        let events = write_whole(&next, cipher, applied, durable_position).inspect_err(|_| {
            // A partial file may have filled the disk. The next attempt reports a folder that stays.
            let _ = fs::remove_dir_all(&next);
        })?;
        *previous = None;
        derived_files::remove_indexes(path)?;
        rename_durably(&next.join("db"), &path.join("db"))?;
        Ok(Self::open_unread(path, cipher.clone(), events)?)
    }

    /// Stores a state in which only the objects of `dirty` have changed.
    pub(super) fn update(
        &mut self,
        applied: &AppliedState,
        durable_position: DurablePosition,
        dirty: &BTreeSet<Key>,
    ) -> io::Result<()> {
        let mut batch = Batch::default();
        for key in dirty {
            for old in self.tree.scan_prefix(object_key(key)) {
                let (chunk, record) = old?;
                self.touched_bytes += record.len() as u64;
                batch.remove(chunk);
            }
            let chunks = applied.state.get(key).map(|entry| object_chunks(&self.cipher, key, entry));
            for (chunk, record) in chunks.into_iter().flatten() {
                self.touched_bytes += record.len() as u64;
                batch.insert(chunk, record);
            }
        }
        Ok(finish_batch(&self.tree, &self.cipher, &mut self.events, batch, applied, durable_position)?)
    }

    pub(super) fn touched_bytes(&self) -> u64 {
        self.touched_bytes
    }

    /// Frees sled's pages. Whatever its settings, it keeps thousands of them for as long as it is open.
    pub(super) fn reopen(self) -> Result<Self, DatabaseError> {
        let Self { path, cipher, events, tree, _db: db, .. } = self;
        drop((tree, db));
        database::free_retired_pages();
        Self::open_unread(&path, cipher, events)
    }

    /// The length of sled's file.
    pub(super) fn file_bytes(&self) -> u64 {
        self.file.metadata().map_or(0, |metadata| metadata.len())
    }

    /// Reserves space for the next start, for a new database and for growth, as far as the disk has any.
    pub(super) fn reserve_room(&mut self) {
        let length = self.file_bytes();
        if self.reserved_at == Some(length) {
            return;
        }
        let reserved = reserve::take(&self.path);
        let for_growth = space::allocate_ahead(&self.file, GROWTH_BYTES);
        self.reserved_at = reserved.and(for_growth).is_ok().then_some(length);
    }
}

/// Writes a new database, and closes it.
fn write_whole(
    path: &Path,
    cipher: &RecordCipher,
    applied: &AppliedState,
    durable_position: DurablePosition,
) -> io::Result<EventStore> {
    let db = database::open(path)?;
    let (tree, mut events) = (db.open_tree(TREE)?, EventStore::default());
    // A batch would hold a second copy of the state in memory.
    let mut chunks =
        applied.state.objects().flat_map(|(key, entry)| object_chunks(cipher, &key, entry)).peekable();
    while chunks.peek().is_some() {
        // sled writes a page again whenever it splits it. With the keys first, it splits pages that are still empty.
        let run: Vec<_> = chunks.by_ref().take(CHUNKS_PER_RUN).collect();
        run.iter().try_for_each(|(key, _)| tree.insert(key, &[]).map(drop))?;
        run.into_iter().try_for_each(|(key, record)| tree.insert(key, record).map(drop))?;
    }
    finish_batch(&tree, cipher, &mut events, Batch::default(), applied, durable_position)?;
    database::sync(&db, path)?;
    Ok(events)
}

/// Adds the events and the state record to a batch, and writes it durably.
fn finish_batch(
    tree: &Tree,
    cipher: &RecordCipher,
    events: &mut EventStore,
    mut batch: Batch,
    applied: &AppliedState,
    durable_position: DurablePosition,
) -> sled::Result<()> {
    events.add_changes(tree, cipher, &mut batch, &applied.state)?;
    batch.insert(STATE_RECORD_KEY, database::seal(&state_record(applied, durable_position).encode_to_vec()));
    tree.apply_batch(batch)?;
    tree.flush().map(drop)
}

fn object_chunks(cipher: &RecordCipher, key: &Key, entry: &ObjectEntry) -> Vec<(Vec<u8>, IVec)> {
    database::seal_chunks(cipher, &object_key(key), &encode_object(key, entry))
}

/// Names never contain a NUL, so no key is a prefix of another.
fn object_key(key: &Key) -> Vec<u8> {
    format!("o{}\0{}\0{}\0", key.resource, key.namespace, key.name).into_bytes()
}

fn state_record(applied: &AppliedState, durable_position: DurablePosition) -> StateRecord {
    StateRecord {
        last: applied.last.as_ref().map(types::log_id_to_wire),
        membership_log_id: applied.membership.log_id().as_ref().map(types::log_id_to_wire),
        membership: Some(types::membership_to_wire(applied.membership.membership())),
        revision: applied.state.revision(),
        hash: applied.state.hash(),
        durable_position: Some(durable_position),
        events_floor: Some(applied.state.events_floor()),
    }
}

fn load(tree: &Tree, cipher: &RecordCipher) -> Result<(LoadedState, EventStore), DatabaseError> {
    let what = || "the state record".to_owned();
    let sled_error = |source| DatabaseError::Sled { what: "read the state".into(), source };
    let Some(record) = tree.get(STATE_RECORD_KEY).map_err(sled_error)? else {
        return Ok(Default::default());
    };
    let damaged = || DatabaseError::Checksum { what: what() };
    let meta = StateRecord::decode(database::unseal(&record, &what)?).map_err(|_| damaged())?;
    let mut builder = StateBuilder::default();
    let object = |key: &[u8]| format!("the object {}", String::from_utf8_lossy(key).replace('\0', " "));
    for value in database::join_chunks(cipher, tree.range(b"o".as_slice()..b"p".as_slice()), object) {
        let (key, record) = value?;
        builder.add(record.into()).map_err(|_| DatabaseError::Checksum { what: object(&key) })?;
    }
    let state = builder.finish(meta.revision, meta.hash);
    let state = state
        .map_err(|error| DatabaseError::Missing { what: format!("the state in this folder: {error}") })?;
    let (events, state) = EventStore::load(tree, cipher, state, meta.events_floor)?;
    let membership =
        types::membership_from_wire(meta.membership.unwrap_or_default()).map_err(|_| damaged())?;
    let membership_log_id = meta.membership_log_id.as_ref().map(types::log_id_from_wire);
    let membership = StoredMembership::new(membership_log_id, membership);
    let last = meta.last.as_ref().map(types::log_id_from_wire);
    let applied = AppliedState { state, last, membership };
    Ok((LoadedState { applied, durable_position: meta.durable_position.unwrap_or_default() }, events))
}
