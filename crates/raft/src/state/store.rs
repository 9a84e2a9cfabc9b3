//! The database `state/`: the applied state, written by a background thread.
//!
//! Applying entries never waits for this database, because the log can rebuild it. Its position
//! determines how much of the log can be purged.
//!
//! | key | value |
//! |---|---|
//! | `o` + resource NUL namespace NUL name NUL + chunk number | an object, split into chunks |
//! | `m` | last applied, membership, revision, hash and the log's durable position: one sealed record |
//! | `e`, `r` | the last events, see [`crate::state::event_store`] |
//!
//! One batch updates objects, events and `m`, so the disk always holds one consistent state.

use std::collections::BTreeSet;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::{Arc, Condvar, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use prost::Message;
use sled::{Batch, Tree};
use xebec_rpc::raft::v1;
use xebec_state::{Key, State, StateBuilder, encode_object};

use crate::disk::database::{self, DatabaseError};
use crate::disk::record_cipher::RecordCipher;
use crate::log::durable_position::{DurablePosition, SharedDurablePosition};
use crate::state::event_store::EventStore;
use crate::types::{self, LogId, StoredMembership};

const STATE_RECORD_KEY: &[u8] = b"m";
/// The interval between two writes, unless a caller waits for one. It limits how much a restart
/// replays.
const WRITE_INTERVAL: Duration = Duration::from_millis(500);

/// A state, and its position in the log.
#[derive(Clone, Default)]
pub(crate) struct AppliedState {
    pub(crate) state: State,
    pub(crate) last: Option<LogId>,
    pub(crate) membership: StoredMembership,
}

/// The content of the database, and the log position that it recorded.
#[derive(Clone, Default)]
pub(crate) struct LoadedState {
    pub(crate) applied: AppliedState,
    pub(crate) durable_position: DurablePosition,
}

#[derive(Clone, PartialEq, Message)]
struct StateRecord {
    #[prost(message, optional, tag = "1")]
    last: Option<v1::LogId>,
    #[prost(message, optional, tag = "2")]
    membership_log_id: Option<v1::LogId>,
    #[prost(message, optional, tag = "3")]
    membership: Option<v1::Membership>,
    #[prost(uint64, tag = "4")]
    revision: u64,
    #[prost(fixed64, tag = "5")]
    hash: u64,
    #[prost(message, optional, tag = "6")]
    durable_position: Option<DurablePosition>,
    /// The newest revision without known events. Missing if the writer was a version that keeps no
    /// events. The events on disk are stale then.
    #[prost(uint64, optional, tag = "7")]
    events_floor: Option<u64>,
}

/// Writes states in the background.
pub(crate) struct StateStore {
    shared: Arc<WriterShared>,
    thread: Option<JoinHandle<()>>,
}

struct WriterShared {
    pending: Mutex<PendingState>,
    changed: Condvar,
}

/// The next state to write. A newer state replaces it, and the sets of changed keys are merged.
#[derive(Default)]
struct PendingState {
    next: Option<AppliedState>,
    dirty: BTreeSet<Key>,
    /// Rewrite everything, as after a snapshot was installed.
    replace_all: bool,
    /// The last entry of the newest state that was queued, and of the newest that is on disk.
    queued: Option<LogId>,
    written: Option<LogId>,
    failed: Option<String>,
    /// The number of callers that wait for `written`.
    waiters: usize,
    is_closing: bool,
}

impl StateStore {
    /// Opens the database and reads the state it holds.
    ///
    /// # Errors
    /// [`DatabaseError`] if the database cannot be used.
    pub(crate) fn open(
        path: &Path,
        cipher: RecordCipher,
        durable_position: SharedDurablePosition,
    ) -> Result<(Self, LoadedState), DatabaseError> {
        let db = database::open(path)?;
        let error = |source| DatabaseError::Sled { what: format!("read {}", path.display()), source };
        let tree = db.open_tree("state").map_err(error)?;
        let (loaded, mut events) = load(&tree, &cipher)?;
        // The log may be purged up to this state, so it must be durable.
        database::sync(&db, path)?;
        let applied = &loaded.applied;
        let pending = PendingState { queued: applied.last, written: applied.last, ..PendingState::default() };
        let shared = Arc::new(WriterShared { pending: Mutex::new(pending), changed: Condvar::new() });
        let (for_thread, thread) =
            (shared.clone(), std::thread::Builder::new().name("xebec-state".to_owned()));
        let thread = thread
            .spawn(move || {
                run(&for_thread, |applied, dirty, replace_all| {
                    write(&tree, &cipher, &mut events, applied, durable_position.get(), dirty, replace_all)
                });
                drop((tree, db));
            })
            .map_err(|e| DatabaseError::Sled { what: "start the state writer".into(), source: e.into() })?;
        Ok((Self { shared, thread: Some(thread) }, loaded))
    }

    /// Queues a state, with the keys that changed since the previous one.
    pub(crate) fn write_behind(&self, applied: AppliedState, dirty: impl IntoIterator<Item = Key>) {
        let mut pending = self.shared.lock();
        pending.queued = applied.last;
        pending.next = Some(applied);
        pending.dirty.extend(dirty);
        self.shared.changed.notify_all();
    }

    /// Queues a state that replaces everything.
    pub(crate) fn replace(&self, applied: AppliedState) {
        let mut pending = self.shared.lock();
        pending.queued = applied.last;
        pending.next = Some(applied);
        pending.replace_all = true;
        self.shared.changed.notify_all();
    }

    /// Blocks until every queued state is on disk. Call it only from a thread that may block.
    ///
    /// # Errors
    /// If a write failed.
    pub(crate) fn wait_written(&self) -> io::Result<()> {
        let mut pending = self.shared.lock();
        let target = pending.queued;
        pending.waiters += 1;
        self.shared.changed.notify_all();
        while pending.written < target && pending.failed.is_none() {
            pending = self.shared.changed.wait(pending).expect("lock is not poisoned");
        }
        pending.waiters -= 1;
        match &pending.failed {
            Some(why) => Err(io::Error::other(why.clone())),
            None => Ok(()),
        }
    }
}

impl Drop for StateStore {
    fn drop(&mut self) {
        self.shared.lock().is_closing = true;
        self.shared.changed.notify_all();
        if let Some(thread) = self.thread.take() {
            // A panic of the thread has been reported by the panic hook.
            let _ = thread.join();
        }
    }
}

impl WriterShared {
    /// The next state to write, or `None` to end. Waits for [`WRITE_INTERVAL`] unless a caller
    /// waits, because every write delays the log on the same disk.
    fn next(&self, last: Option<Instant>) -> Option<(AppliedState, BTreeSet<Key>, bool)> {
        let mut pending = self.lock();
        loop {
            let due = last.map_or(Duration::ZERO, |last| WRITE_INTERVAL.saturating_sub(last.elapsed()));
            let is_urgent = pending.is_closing || pending.replace_all || pending.waiters > 0;
            pending = match pending.next.take() {
                Some(next) if is_urgent || due.is_zero() => {
                    return Some((
                        next,
                        std::mem::take(&mut pending.dirty),
                        std::mem::take(&mut pending.replace_all),
                    ));
                }
                Some(next) => {
                    pending.next = Some(next);
                    self.changed.wait_timeout(pending, due).expect("lock is not poisoned").0
                }
                None if pending.is_closing => return None,
                None => self.changed.wait(pending).expect("lock is not poisoned"),
            };
        }
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, PendingState> {
        self.pending.lock().expect("lock is not poisoned")
    }
}

fn run(
    shared: &WriterShared,
    mut write: impl FnMut(&AppliedState, &BTreeSet<Key>, bool) -> sled::Result<()>,
) {
    let mut last = None;
    while let Some((applied, dirty, replace_all)) = shared.next(last) {
        last = Some(Instant::now());
        // sled panics on inconsistent files. Report it to the callers: otherwise a snapshot would
        // wait forever, and this master could not stop.
        let outcome = catch_unwind(AssertUnwindSafe(|| write(&applied, &dirty, replace_all)));
        let outcome = match outcome {
            Ok(written) => written.map_err(|error| error.to_string()),
            Err(_) => Err("sled panicked while writing the state".to_owned()),
        };
        let mut pending = shared.lock();
        match outcome {
            Ok(()) => pending.written = applied.last,
            Err(error) => {
                tracing::error!(%error, "failed to write the state; no further snapshots are possible");
                pending.failed = Some(error);
            }
        }
        shared.changed.notify_all();
        if pending.failed.is_some() {
            return;
        }
    }
}

fn write(
    tree: &Tree,
    cipher: &RecordCipher,
    events: &mut EventStore,
    applied: &AppliedState,
    durable_position: DurablePosition,
    dirty: &BTreeSet<Key>,
    replace_all: bool,
) -> sled::Result<()> {
    let mut batch = Batch::default();
    if replace_all {
        for key in tree.range(b"o".as_slice()..b"p".as_slice()).keys() {
            batch.remove(key?);
        }
        for (key, _) in applied.state.objects() {
            put_object(&mut batch, cipher, &applied.state, &key);
        }
    } else {
        for key in dirty {
            for old in tree.scan_prefix(object_key(key)).keys() {
                batch.remove(old?);
            }
            put_object(&mut batch, cipher, &applied.state, key);
        }
    }
    events.add_changes(tree, cipher, &mut batch, &applied.state, replace_all)?;
    batch.insert(STATE_RECORD_KEY, database::seal(&state_record(applied, durable_position).encode_to_vec()));
    tree.apply_batch(batch)?;
    tree.flush().map(drop)
}

fn put_object(batch: &mut Batch, cipher: &RecordCipher, state: &State, key: &Key) {
    let Some(entry) = state.get(key) else { return };
    for (chunk, record) in database::seal_chunks(cipher, &object_key(key), &encode_object(key, entry)) {
        batch.insert(chunk, record);
    }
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

#[cfg(test)]
mod tests;
