//! The thread that writes the applied state to its database.
//!
//! Applying entries never waits for it, because the log can rebuild what the database lacks. The log is purged
//! only up to what it has written.
//!
//! The state is in memory, so the thread can always write a new database: when the old one has grown far beyond
//! its content, and after a write that a full disk has interrupted.

use std::collections::BTreeSet;
use std::io;
use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::time::Instant;

use tokio::sync::watch;
use xebec_state::{Key, State};

use crate::disk::database::{DatabaseError, panic_message};
use crate::disk::record_cipher::RecordCipher;
use crate::disk::space;
use crate::history::store::HistoryStore;
use crate::log::durable_position::{DurablePosition, SharedDurablePosition};
use crate::settings::RaftSettings;
use crate::state::database::{StateDatabase, fits_compressed};
use crate::state::reserve;
use crate::types::{LogId, StoredMembership};
use crate::worker::{DiskWorker, WorkerThread};

/// A database may exceed its expected size by this many bytes.
const SLACK_BYTES: u64 = 32 << 20;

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

/// Writes states in the background.
pub(crate) struct StateStore {
    pub(crate) history: Arc<HistoryStore>,
    shared: Arc<WriterShared>,
    _thread: WorkerThread,
}

/// Waits for the writer without keeping the database open.
#[derive(Clone)]
pub(crate) struct StateObserver(Arc<WriterShared>);

/// Takes pending states from the queue, and reports what `write` has made of them.
struct QueueReader<F> {
    shared: Arc<WriterShared>,
    write: F,
}

struct WriterShared {
    settings: RaftSettings,
    pending: Mutex<PendingState>,
    changed: Condvar,
    /// The last entry of the state on disk, or why nothing can be written anymore.
    written: watch::Sender<Result<Option<LogId>, String>>,
}

/// The next state to write. A newer state replaces it, and the sets of changed keys are merged.
#[derive(Default)]
pub(crate) struct PendingState {
    pub(crate) next: Option<AppliedState>,
    dirty: BTreeSet<Key>,
    /// `next` does not derive from the state before it, as after a snapshot was installed.
    is_unrelated: bool,
    /// A caller waits for `next`.
    is_awaited: bool,
    is_closing: bool,
    /// The last entry of the newest state that was queued.
    queued: Option<LogId>,
}

/// The state of the thread.
struct StateWriter {
    settings: RaftSettings,
    history: Arc<HistoryStore>,
    path: PathBuf,
    cipher: RecordCipher,
    durable_position: SharedDurablePosition,
    /// `None` while the disk lacks [`Self::applied`] and no update can lead there.
    database: Option<StateDatabase>,
    applied: AppliedState,
    next_rewrite: Instant,
    /// By how much the database may exceed its expected size.
    slack_bytes: u64,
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
        settings: RaftSettings,
    ) -> Result<(Self, LoadedState), DatabaseError> {
        #[cfg(test)]
        if crate::tests::simulation::system_calls::is_simulated() {
            return Ok(crate::tests::simulation::state_disk::open(path, durable_position, settings));
        }
        let (mut database, loaded) = StateDatabase::open(path, cipher.clone(), settings)?;
        database.reserve_room();
        let history = Arc::new(HistoryStore::new(path, &cipher, settings));
        let path = path.to_owned();
        let applied = loaded.applied.clone();
        let database = Some(database);
        let mut writer = StateWriter {
            settings,
            history: history.clone(),
            path,
            cipher,
            durable_position,
            database,
            applied,
            next_rewrite: Instant::now(),
            slack_bytes: SLACK_BYTES,
        };
        let store = Self::start(loaded.applied.last, settings, move |pending| writer.write(pending));
        let mut store =
            store.map_err(|source| DatabaseError::Io { what: "start the state writer".into(), source })?;
        store.history = history;
        Ok((store, loaded))
    }

    /// Starts the thread. `write` returns the last entry of what it has written, if it could.
    pub(crate) fn start(
        last: Option<LogId>,
        settings: RaftSettings,
        write: impl FnMut(PendingState) -> io::Result<Option<LogId>> + Send + 'static,
    ) -> io::Result<Self> {
        let pending = Mutex::new(PendingState { queued: last, ..PendingState::default() });
        let shared = Arc::new(WriterShared {
            settings,
            pending,
            changed: Condvar::new(),
            written: watch::Sender::new(Ok(last)),
        });
        Ok(Self {
            _thread: WorkerThread::spawn(QueueReader { shared: shared.clone(), write })?,
            shared,
            history: Arc::default(),
        })
    }

    /// Queues a state, with the keys that changed since the previous one.
    pub(crate) fn write_behind(&self, applied: AppliedState, dirty: impl IntoIterator<Item = Key>) {
        let mut pending = self.shared.lock();
        let index = |last: Option<LogId>| last.map(|id| id.index);
        assert!(index(applied.last) >= index(pending.queued), "checkpoints follow the order of the log");
        pending.queued = applied.last;
        pending.dirty.extend(dirty);
        if pending.next.replace(applied).is_none() {
            self.shared.changed.notify_all();
        }
    }

    /// Queues a state that replaces everything.
    pub(crate) fn replace(&self, applied: AppliedState) {
        let mut pending = self.shared.lock();
        pending.queued = applied.last;
        pending.is_unrelated = true;
        pending.next = Some(applied);
        self.shared.changed.notify_all();
    }

    pub(crate) fn observer(&self) -> StateObserver {
        StateObserver(self.shared.clone())
    }
}

impl StateObserver {
    /// Whether the writer still works, and has not written this entry yet.
    pub(crate) fn is_behind(&self, index: u64) -> bool {
        is_behind(&self.0.written.borrow(), index)
    }

    /// Waits until every queued state is on disk. A full disk only delays that.
    ///
    /// # Errors
    /// If a write failed, or the store was closed before.
    pub(crate) async fn wait_written(&self) -> io::Result<()> {
        let queued = self.0.lock().queued;
        let Some(last) = queued else { return Ok(()) };
        self.wait_for(last.index).await
    }

    /// Hurries the writer, and waits until the state on disk has this entry.
    ///
    /// # Errors
    /// If a write failed, or the store was closed before.
    pub(crate) async fn wait_for(&self, index: u64) -> io::Result<()> {
        let mut written = self.0.written.subscribe();
        if self.is_behind(index) {
            let mut pending = self.0.lock();
            pending.is_awaited = pending.next.is_some();
            self.0.changed.notify_all();
        }
        let outcome = written.wait_for(|written| !is_behind(written, index)).await;
        outcome.expect("this observer shares the sender").clone().map(drop).map_err(io::Error::other)
    }
}

fn is_behind(written: &Result<Option<LogId>, String>, index: u64) -> bool {
    written.as_ref().is_ok_and(|last| last.is_none_or(|last| last.index < index))
}

impl Drop for StateStore {
    fn drop(&mut self) {
        self.shared.lock().is_closing = true;
        self.shared.changed.notify_all();
    }
}

impl WriterShared {
    /// The next work. Waits for the checkpoint interval unless a caller waits, because every write delays the log
    /// on the same disk. Returns without a state after the rewrite interval.
    fn next(&self, may_wait: bool) -> PendingState {
        let mut pending = self.lock();
        let started = Instant::now();
        loop {
            let interval = if pending.next.is_some() {
                self.settings.checkpoint_interval
            } else {
                self.settings.rewrite_interval
            };
            let left = interval.saturating_sub(started.elapsed());
            let is_urgent = pending.is_closing || pending.is_unrelated || pending.is_awaited;
            if left.is_zero() || is_urgent || !may_wait {
                let rest = PendingState { queued: pending.queued, ..PendingState::default() };
                return std::mem::replace(&mut pending, rest);
            }
            pending = self.changed.wait_timeout(pending, left).expect("lock is not poisoned").0;
        }
    }

    fn lock(&self) -> MutexGuard<'_, PendingState> {
        self.pending.lock().expect("lock is not poisoned")
    }
}

impl<F: FnMut(PendingState) -> io::Result<Option<LogId>> + Send + 'static> DiskWorker for QueueReader<F> {
    const NAME: &str = "xebec-state";

    fn step(&mut self, may_wait: bool) -> ControlFlow<()> {
        let Self { shared, write } = self;
        let pending = shared.next(may_wait);
        let is_closing = pending.is_closing;
        let queued = pending.queued;
        // sled panics on inconsistent files, and on some failed writes.
        let outcome = catch_unwind(AssertUnwindSafe(|| write(pending))).unwrap_or_else(|panic| {
            Err(io::Error::other(format!(
                "sled panicked while writing the state: {}",
                panic_message(&*panic)
            )))
        });
        match outcome {
            Ok(None) => {}
            Ok(last) => shared.written.send_modify(|written| *written = Ok(last)),
            Err(error) if space::is_full(&error) => {
                tracing::warn!(%error, "cannot write the state: waiting for room")
            }
            Err(error) => {
                tracing::error!(%error, "failed to write the state; no further snapshots are possible");
                shared.written.send_modify(|written| *written = Err(error.to_string()));
                return ControlFlow::Break(());
            }
        }
        if !is_closing {
            return ControlFlow::Continue(());
        }
        if *shared.written.borrow() != Ok(queued) {
            shared.written.send_modify(|written| *written = Err("closed while the disk was full".to_owned()));
        }
        ControlFlow::Break(())
    }
}

impl Drop for StateWriter {
    fn drop(&mut self) {
        self.history.close();
    }
}

impl StateWriter {
    fn write(
        &mut self,
        PendingState { next, dirty, is_unrelated, is_closing, .. }: PendingState,
    ) -> io::Result<Option<LogId>> {
        if is_unrelated {
            self.database = None;
            self.next_rewrite = Instant::now();
        }
        if let Some(applied) = next {
            // A start replays only the entries after this state.
            self.history.sync();
            self.applied = applied;
            // A database is not used again after a failure or a panic.
            if let Some(mut database) = self.database.take() {
                database.update(&self.applied, self.durable_position.get(), &dirty)?;
                self.database = Some(database);
            }
        }
        let content_bytes = self.applied.state.object_bytes() + self.applied.state.event_bytes() / 2;
        let needs_rewrite = |database: &StateDatabase| {
            !is_closing
                && (database.has_damaged_events
                    || database.file_bytes() > expected_file_bytes(content_bytes) + self.slack_bytes
                    || database.checkpoint_bytes() > 2 * content_bytes + self.settings.replay_slack_bytes)
        };
        if self.database.as_ref().is_none_or(needs_rewrite) && Instant::now() >= self.next_rewrite {
            self.rewrite(content_bytes)?;
        }
        if self.database.is_none() {
            return Ok(None);
        }
        if !is_closing && let Some(Err(error)) = self.database.as_mut().map(StateDatabase::free_pages) {
            tracing::warn!(%error, "cannot open the state again: writing a new database");
            self.database = None;
        }
        self.database.iter_mut().for_each(StateDatabase::reserve_room);
        Ok(self.applied.last)
    }

    /// Does nothing on a disk that cannot hold the new database.
    fn rewrite(&mut self, content_bytes: u64) -> io::Result<()> {
        let started = Instant::now();
        let room = space::free_bytes(&self.path)?.saturating_add(reserve::REWRITE_BYTES);
        if room < content_bytes && !fits_compressed(&self.cipher, &self.applied.state, room) {
            // Finding that out must not keep a core busy.
            self.next_rewrite = started + 10 * started.elapsed();
            return Ok(());
        }
        reserve::free_for_rewrite(&self.path)?;
        self.next_rewrite = started + self.settings.rewrite_interval;
        let position = self.durable_position.get();
        let database = StateDatabase::create(
            &self.path,
            &self.cipher,
            &self.applied,
            position,
            &mut self.database,
            self.settings,
        )?;
        tracing::debug!(bytes = database.file_bytes(), took = ?started.elapsed(), "wrote a new state database");
        // A large state must not keep the disk busy.
        self.next_rewrite = Instant::now() + self.settings.rewrite_interval.max(started.elapsed());
        // Even a new file may be larger than expected. It must not be written again and again.
        self.slack_bytes = SLACK_BYTES
            .max(database.file_bytes().saturating_sub(expected_file_bytes(content_bytes)) + SLACK_BYTES / 2);
        self.database = Some(database);
        Ok(())
    }
}

/// For content that does not compress. sled's file holds old versions of its pages too, also when it is new.
fn expected_file_bytes(content_bytes: u64) -> u64 {
    content_bytes * 5 / 2
}

#[cfg(test)]
mod tests;
