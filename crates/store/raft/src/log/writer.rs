//! The thread that writes the log, with group commit: it joins the writes in its queue to one batch, and then
//! notifies each listener.
//!
//! It waits while the disk has no room for a segment. After any other failure the thread ends, and every later
//! write fails: it is unknown what is on disk after a failed sync.

use std::io;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use openraft::storage::IOFlushed;
use tokio::sync::{Notify, oneshot};

use crate::log::durable_position::SharedDurablePosition;
use crate::log::positions::LogPositions;
use crate::log::segments::SEGMENT_BYTES;
use crate::log::wal::{BATCH_BYTES, WriteAheadLog, WriteError};
use crate::types::{self, Entry, TypeConfig};
use crate::worker::{DiskWorker, WorkerThread};

/// The log takes no new entries while this many bytes wait for the disk.
const MAX_QUEUED_BYTES: usize = 64 << 20;
/// The log takes no new entries into its last bytes. They are for votes, and for the purge that frees others.
const MIN_ROOM_BYTES: u64 = SEGMENT_BYTES / 4;
/// A disk that takes longer for one write hangs.
pub(crate) const STALL_TIME: Duration = Duration::from_secs(5);
/// How often to ask a full disk for room.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// A queued write.
pub(crate) struct LogWrite {
    /// The writer thread encodes them. That takes long for large ones, and Raft's task must not miss a heartbeat.
    pub(crate) entries: Vec<Entry>,
    /// The log's positions after this write.
    pub(crate) positions: LogPositions,
    pub(crate) listener: FlushListener,
}

/// Who is notified once the write is on disk.
pub(crate) enum FlushListener {
    Raft(IOFlushed<TypeConfig>),
    Caller(oneshot::Sender<io::Result<()>>),
    Nobody,
}

/// How the log is doing.
#[derive(Default)]
pub(crate) struct WriterStatus {
    pub(crate) durable_position: SharedDurablePosition,
    /// Notified when the log has begun a segment.
    pub(crate) grew: Notify,
    queued_bytes: AtomicUsize,
    /// The disk has refused a spare segment.
    is_short_of_room: AtomicBool,
    is_out_of_room: AtomicBool,
    /// When the running write began.
    busy_since: Mutex<Option<Instant>>,
    pub(crate) syncs: AtomicU64,
    pub(crate) sync_micros: AtomicU64,
    /// A reader has found an entry that fails its checksum.
    pub(super) has_read_damage: AtomicBool,
    is_closing: AtomicBool,
}

impl WriterStatus {
    /// Why the log takes no new entries now, if that is so.
    pub(crate) fn congestion(&self) -> Option<&'static str> {
        if self.is_out_of_room.load(Ordering::Relaxed) {
            return Some("the disk of its log is full");
        }
        (self.queued_bytes.load(Ordering::Relaxed) > MAX_QUEUED_BYTES || self.busy_for() > STALL_TIME)
            .then_some("the disk of its log is too slow")
    }

    /// Whether the log cannot grow.
    pub(crate) fn is_short_of_room(&self) -> bool {
        self.is_short_of_room.load(Ordering::Relaxed)
    }

    /// How long the running write has taken so far.
    pub(crate) fn busy_for(&self) -> Duration {
        self.busy_since.lock().expect("lock is not poisoned").map_or(Duration::ZERO, |since| since.elapsed())
    }

    fn set_busy_since(&self, since: Option<Instant>) {
        *self.busy_since.lock().expect("lock is not poisoned") = since;
    }
}

/// The sending side of the writer thread. Dropping it ends the thread after the queue is written.
pub(crate) struct LogWriter {
    /// Bounded by those who let entries in: they ask [`WriterStatus::congestion`].
    queue: mpsc::Sender<LogWrite>,
    pub(crate) status: Arc<WriterStatus>,
    // Dropped after the queue, whose end is that of the thread.
    _thread: WorkerThread,
}

/// The state of the writer thread.
pub(crate) struct BatchWriter {
    wal: WriteAheadLog,
    requests: mpsc::Receiver<LogWrite>,
    status: Arc<WriterStatus>,
    /// When the disk last refused a spare segment, unless the log has got all since.
    refused_at: Option<Instant>,
}

impl LogWriter {
    pub(crate) fn start(wal: WriteAheadLog) -> io::Result<Self> {
        let (queue, requests) = mpsc::channel();
        let status = Arc::new(WriterStatus::default());
        status.durable_position.set(wal.positions().durable_position());
        let writer = BatchWriter { wal, requests, status: status.clone(), refused_at: None };
        Ok(Self { queue, status, _thread: WorkerThread::spawn(writer)? })
    }

    /// Queues a write.
    ///
    /// # Errors
    /// If an earlier write failed, which ends the thread.
    pub(crate) fn write(&self, write: LogWrite) -> io::Result<()> {
        self.status.queued_bytes.fetch_add(write.bytes(), Ordering::Relaxed);
        self.queue
            .send(write)
            .map_err(|_| io::Error::other("the log writer has stopped after a failed write"))
    }

    /// Queues new positions, and waits until they are on disk.
    ///
    /// # Errors
    /// If the write failed.
    pub(crate) async fn write_durably(&self, positions: LogPositions) -> io::Result<()> {
        let (listener, waiter) = oneshot::channel();
        self.write(LogWrite { entries: Vec::new(), positions, listener: FlushListener::Caller(listener) })?;
        waiter.await.map_err(|_| io::Error::other("the log writer has stopped"))?
    }
}

impl Drop for LogWriter {
    fn drop(&mut self) {
        self.status.is_closing.store(true, Ordering::Relaxed);
    }
}

impl LogWrite {
    fn bytes(&self) -> usize {
        self.entries.iter().map(types::entry_bytes).sum()
    }
}

impl DiskWorker for BatchWriter {
    const NAME: &str = "xebec-log";

    fn step(&mut self, may_wait: bool) -> ControlFlow<()> {
        let patience = if self.reserve_room() { Duration::MAX } else { RETRY_INTERVAL };
        let mut writes = match self.requests.recv_timeout(if may_wait { patience } else { Duration::ZERO }) {
            Ok(first) => vec![first],
            Err(RecvTimeoutError::Timeout) => return ControlFlow::Continue(()),
            Err(RecvTimeoutError::Disconnected) => return ControlFlow::Break(()),
        };
        let mut bytes = writes[0].bytes();
        while bytes < BATCH_BYTES
            && let Ok(next) = self.requests.try_recv()
        {
            bytes += next.bytes();
            writes.push(next);
        }
        let outcome = commit(&mut self.wal, &writes, &self.status);
        self.status.queued_bytes.fetch_sub(bytes, Ordering::Relaxed);
        writes.into_iter().for_each(|write| notify_listener(write.listener, &outcome));
        let Err(error) = outcome else { return ControlFlow::Continue(()) };
        tracing::error!(%error, "failed to write the log; stopping Raft on this master");
        ControlFlow::Break(())
    }
}

impl BatchWriter {
    /// Returns whether the log has all the space that it wants.
    fn reserve_room(&mut self) -> bool {
        if self.refused_at.is_none_or(|time| time.elapsed() >= RETRY_INTERVAL) {
            self.refused_at = (!self.wal.reserve_room()).then(Instant::now);
        }
        self.status.is_short_of_room.store(self.refused_at.is_some(), Ordering::Relaxed);
        self.status.is_out_of_room.store(self.wal.room_bytes() < MIN_ROOM_BYTES, Ordering::Relaxed);
        self.refused_at.is_none()
    }
}

/// Writes one batch, and publishes its position.
fn commit(wal: &mut WriteAheadLog, writes: &[LogWrite], status: &WriterStatus) -> io::Result<()> {
    let positions = writes.last().expect("a batch has a write").positions;
    let started = Instant::now();
    let room_bytes = wal.room_bytes();
    status.set_busy_since(Some(started));
    #[cfg(test)]
    crate::tests::cluster::slow_disk::delay_slow_writes(writes, status);
    loop {
        match wal.write(positions, writes.iter().flat_map(|write| &write.entries)) {
            Err(WriteError::NoRoom(_)) if !status.is_closing.load(Ordering::Relaxed) => {
                status.is_out_of_room.store(true, Ordering::Relaxed);
                thread::sleep(RETRY_INTERVAL);
            }
            outcome => break outcome?,
        }
    }
    assert_eq!(wal.positions(), positions, "a write is acknowledged only once it is on disk");
    status.durable_position.set(positions.durable_position());
    status.set_busy_since(None);
    status.syncs.fetch_add(1, Ordering::Relaxed);
    status.sync_micros.fetch_add(started.elapsed().as_micros() as u64, Ordering::Relaxed);
    if wal.room_bytes() / SEGMENT_BYTES < room_bytes / SEGMENT_BYTES {
        status.grew.notify_one();
    }
    Ok(())
}

fn notify_listener(listener: FlushListener, outcome: &io::Result<()>) {
    let outcome = match outcome {
        Ok(()) => Ok(()),
        Err(error) => Err(io::Error::new(error.kind(), error.to_string())),
    };
    match listener {
        FlushListener::Raft(callback) => callback.io_completed(outcome),
        FlushListener::Caller(waiter) => {
            // The caller may have stopped waiting.
            let _ = waiter.send(outcome);
        }
        FlushListener::Nobody => {}
    }
}
