//! The sled database `state/`.
//!
//! | key | value |
//! |---|---|
//! | `p` + number | a chunk of the stream of [checkpoints](super::checkpoint); the first one has the whole state |
//! | `m` | last applied, membership, revision, hash, the log's durable position and the number of chunks |
//! | `o`, `e`, `r` | what an earlier release has written, see [`super::keyed_objects`] |
//!
//! Nobody reads a single object from disk, so objects need no keys of their own. Side by side they compress well,
//! and sled has few pages to keep and to split. An encrypted folder is not compressed, because the length of a
//! checkpoint would tell what its objects have in common.
//!
//! `m` changes only after the chunks are on disk, so the disk always holds one consistent state. To drop old versions,
//! or to store another state, a new file is written in `next/`, and one rename puts it in the place of the old one.

use std::collections::BTreeSet;
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufReader, Write};
use std::path::Path;

use prost::Message;
use xebec_files::{if_found, rename_durably};
use xebec_state::{Key, ObjectEntry, State};

use crate::disk::database::{self, DatabaseError};
use crate::disk::record_cipher::RecordCipher;
use crate::disk::{derived_files, space};
use crate::log::durable_position::DurablePosition;
use crate::proto::v1;
use crate::settings::RaftSettings;
use crate::state::chunk_store::ChunkStore;
use crate::state::store::{AppliedState, LoadedState};
use crate::state::{checkpoint, keyed_objects, reserve};
use crate::types::{self, StoredMembership};

pub(super) const STATE_RECORD_KEY: &[u8] = b"m";
const STATE_RECORD: &str = "the state record";
/// The folder of a file that is being written.
pub(crate) const NEXT_FOLDER: &str = "next";
/// The space that is reserved for the growth of sled's file, so that heartbeats and deletions go on.
const GROWTH_BYTES: u64 = 24 << 20;
/// zstd's fastest regular level.
const COMPRESSION_LEVEL: i32 = 1;
/// Between two checkpoints, sled keeps the pages of this many bytes.
const MAX_RESTING_BYTES: u64 = 1 << 20;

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
    #[prost(uint64, tag = "8")]
    pub(super) chunks: u64,
    /// The length of all checkpoints before compression.
    #[prost(uint64, tag = "9")]
    pub(super) checkpoint_bytes: u64,
}

/// The open database.
pub(crate) struct StateDatabase {
    store: ChunkStore,
    /// As it is on disk.
    record: StateRecord,
    /// sled's file, and the length at which space was last reserved for it.
    file: File,
    reserved_at: Option<u64>,
    /// Each start would find them again, and discard all events.
    pub(super) has_damaged_events: bool,
}

impl StateDatabase {
    /// Opens or creates the database, and reads the state that it holds. The caller holds the log's lock.
    pub(crate) fn open(
        path: &Path,
        cipher: RecordCipher,
        settings: RaftSettings,
    ) -> Result<(Self, LoadedState), DatabaseError> {
        let mut database = Self::open_unread(path, cipher, settings)?;
        let loaded = if database.record == StateRecord::default() {
            LoadedState::default()
        } else {
            database.load()?
        };
        Ok((database, loaded))
    }

    fn open_unread(path: &Path, cipher: RecordCipher, settings: RaftSettings) -> Result<Self, DatabaseError> {
        let io_error = |source: io::Error| DatabaseError::Sled {
            what: format!("open {}", path.display()),
            source: source.into(),
        };
        if_found(fs::remove_dir_all(path.join(NEXT_FOLDER))).map_err(io_error)?;
        reserve::free_for_start(path).map_err(io_error)?;
        let mut store = ChunkStore::open(path, cipher, settings)?;
        let record = read_record(&store)?;
        store.length = record.chunks;
        let file = OpenOptions::new().write(true).open(path.join("db")).map_err(io_error)?;
        Ok(Self { store, record, file, reserved_at: None, has_damaged_events: false })
    }

    /// Stores a state in the place of whatever the folder holds. `previous` stays open until the new file is
    /// on disk, and after a failure before that.
    pub(crate) fn create(
        path: &Path,
        cipher: &RecordCipher,
        applied: &AppliedState,
        durable_position: DurablePosition,
        previous: &mut Option<Self>,
        settings: RaftSettings,
    ) -> io::Result<Self> {
        let next = path.join(NEXT_FOLDER);
        if_found(fs::remove_dir_all(&next))?;
        let write_new = || {
            let mut new = Self::open_unread(&next, cipher.clone(), settings)?;
            new.add_checkpoint(&applied.state, all_objects(&applied.state))?;
            new.commit(applied, durable_position)?;
            new.file.sync_all()
        };
        write_new().inspect_err(|_| {
            // A partial file may have filled the disk. The next attempt reports a folder that stays.
            let _ = fs::remove_dir_all(&next);
        })?;
        *previous = None;
        database::free_retired_pages();
        derived_files::remove_indexes(path)?;
        rename_durably(&next.join("db"), &path.join("db"))?;
        Ok(Self::open_unread(path, cipher.clone(), settings)?)
    }

    /// Stores a state in which only the objects of `dirty` have changed.
    pub(super) fn update(
        &mut self,
        applied: &AppliedState,
        durable_position: DurablePosition,
        dirty: &BTreeSet<Key>,
    ) -> io::Result<()> {
        self.add_checkpoint(&applied.state, dirty.iter().map(|key| (key.clone(), applied.state.get(key))))?;
        self.commit(applied, durable_position)
    }

    fn add_checkpoint<'a>(
        &mut self,
        state: &State,
        objects: impl Iterator<Item = (Key, Option<&'a ObjectEntry>)>,
    ) -> io::Result<()> {
        let after = self.record.revision;
        self.record.checkpoint_bytes += if is_compressed(&self.store.cipher) {
            write_compressed(&mut self.store, state, after, objects)?
        } else {
            checkpoint::write(&mut self.store, state, after, objects)?
        };
        self.store.flush()
    }

    /// Makes all that was written count.
    fn commit(&mut self, applied: &AppliedState, durable_position: DurablePosition) -> io::Result<()> {
        assert!(self.store.is_flushed(), "a checkpoint counts only once all its chunks are on disk");
        assert!(self.store.length >= self.record.chunks, "a checkpoint replaces no chunk that counts");
        tracing::debug!(
            index = applied.last.map(|id| id.index),
            revision = applied.state.revision(),
            chunks = self.store.length - self.record.chunks,
            "committing a checkpoint"
        );
        self.record = StateRecord {
            last: applied.last.as_ref().map(types::log_id_to_wire),
            membership_log_id: applied.membership.log_id().as_ref().map(types::log_id_to_wire),
            membership: Some(types::membership_to_wire(applied.membership.membership())),
            revision: applied.state.revision(),
            hash: applied.state.hash(),
            durable_position: Some(durable_position),
            events_floor: Some(applied.state.events_floor()),
            chunks: self.store.length,
            checkpoint_bytes: self.record.checkpoint_bytes,
        };
        self.store.tree().insert(STATE_RECORD_KEY, database::seal(&self.record.encode_to_vec()))?;
        self.store.flush()
    }

    fn load(&mut self) -> Result<LoadedState, DatabaseError> {
        let incomplete =
            |why: String| DatabaseError::Missing { what: format!("the state in this folder: {why}") };
        let mut replay = keyed_objects::read(&mut self.store)?;
        self.has_damaged_events = replay.has_lost_events;
        let read = if is_compressed(&self.store.cipher) && self.store.length > 0 {
            zstd::Decoder::new(self.store.reader()).and_then(|stream| replay.read(BufReader::new(stream)))
        } else {
            replay.read(BufReader::new(self.store.reader()))
        };
        read.map_err(|error| error.downcast().unwrap_or_else(|other| incomplete(other.to_string())))?;
        let record = self.record.clone();
        let state = replay
            .finish(record.revision, record.hash, record.events_floor)
            .map_err(|error| incomplete(error.to_string()))?;
        let membership = types::membership_from_wire(record.membership.unwrap_or_default())
            .map_err(|_| damaged_record())?;
        let membership =
            StoredMembership::new(record.membership_log_id.as_ref().map(types::log_id_from_wire), membership);
        let applied =
            AppliedState { state, last: record.last.as_ref().map(types::log_id_from_wire), membership };
        Ok(LoadedState { applied, durable_position: record.durable_position.unwrap_or_default() })
    }

    /// How much a start has to replay.
    pub(super) fn checkpoint_bytes(&self) -> u64 {
        self.record.checkpoint_bytes
    }

    /// Gives back the memory that sled has taken for the last reads and writes.
    pub(super) fn free_pages(&mut self) -> Result<(), DatabaseError> {
        self.store.free_pages_beyond(MAX_RESTING_BYTES)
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
        let reserved = reserve::take(&self.store.path);
        let for_growth = space::allocate_ahead(&self.file, GROWTH_BYTES);
        self.reserved_at = reserved.and(for_growth).is_ok().then_some(length);
    }
}

/// Whether a new database would compress this state into so many bytes. Writes nothing.
pub(super) fn fits_compressed(cipher: &RecordCipher, state: &State, bytes: u64) -> bool {
    is_compressed(cipher) && write_compressed(&mut BoundedSink(bytes), state, 0, all_objects(state)).is_ok()
}

/// Discards this many bytes, and refuses more.
struct BoundedSink(u64);

impl Write for BoundedSink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0 = self.0.checked_sub(bytes.len() as u64).ok_or(io::ErrorKind::StorageFull)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn is_compressed(cipher: &RecordCipher) -> bool {
    cipher.fingerprint().is_none()
}

fn all_objects(state: &State) -> impl Iterator<Item = (Key, Option<&ObjectEntry>)> {
    state.objects().map(|(key, entry)| (key, Some(entry)))
}

fn write_compressed<'a>(
    out: &mut impl Write,
    state: &State,
    after: u64,
    objects: impl Iterator<Item = (Key, Option<&'a ObjectEntry>)>,
) -> io::Result<u64> {
    let mut encoder = zstd::Encoder::new(out, COMPRESSION_LEVEL)?;
    let bytes = checkpoint::write(&mut encoder, state, after, objects)?;
    encoder.finish()?;
    Ok(bytes)
}

/// The default for a database without a state.
fn read_record(store: &ChunkStore) -> Result<StateRecord, DatabaseError> {
    let record = store
        .tree()
        .get(STATE_RECORD_KEY)
        .map_err(|source| DatabaseError::Sled { what: "read the state".into(), source })?;
    let Some(record) = record else { return Ok(StateRecord::default()) };
    StateRecord::decode(database::unseal(&record, &|| STATE_RECORD.to_owned())?).map_err(|_| damaged_record())
}

fn damaged_record() -> DatabaseError {
    DatabaseError::Checksum { what: STATE_RECORD.to_owned() }
}
