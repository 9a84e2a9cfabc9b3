//! The thread that writes the log, with group commit: it writes everything in its queue in order,
//! flushes once, and then notifies each listener.
//!
//! After a failed write or flush the thread ends, and every later write fails: it is unknown what is on
//! disk after a failed fsync.

use std::io;
use std::thread::JoinHandle;

use openraft::storage::IOFlushed;
use prost::Message;
use sled::{IVec, Tree};
use tokio::sync::{mpsc, oneshot};

use crate::disk::database;
use crate::disk::record_cipher::RecordCipher;
use crate::log::durable_position::{DurableProgress, SharedDurablePosition};
use crate::log::layout::entry_key;
use crate::types::{self, Entry, TypeConfig};

/// The length of the write queue. Raft waits while it is full.
const MAX_QUEUED_WRITES: usize = 1024;

/// How many purged records each group commit deletes, in addition to two per written record.
const PURGE_BATCH: usize = 64;

/// A key and its value; `None` removes the key.
pub(crate) type LogRecord = (Vec<u8>, Option<IVec>);

/// The changes of one write.
pub(crate) enum LogChanges {
    /// The writer thread encodes the entries. Encoding large ones takes long, and Raft's task must
    /// not miss a heartbeat meanwhile.
    Append(Vec<Entry>),
    Records(Vec<LogRecord>),
}

/// A queued write.
pub(crate) struct LogWrite {
    pub(crate) changes: LogChanges,
    pub(crate) listener: FlushListener,
    /// What is on disk after this write.
    pub(crate) progress: DurableProgress,
}

/// Who is notified once the write is on disk.
pub(crate) enum FlushListener {
    Raft(IOFlushed<TypeConfig>),
    Caller(oneshot::Sender<io::Result<()>>),
    /// Nobody. The write reaches the disk with the next one that has a listener.
    Nobody,
}

/// The sending side of the writer thread. Dropping it ends the thread after the queue is written.
pub(crate) struct LogWriter {
    queue: Option<mpsc::Sender<LogWrite>>,
    thread: Option<JoinHandle<()>>,
    /// What is known to be on disk.
    pub(crate) durable_position: SharedDurablePosition,
}

impl LogWriter {
    /// Starts the thread. `durable_position` describes the existing log.
    pub(crate) fn start(
        tree: Tree,
        cipher: RecordCipher,
        durable_position: SharedDurablePosition,
    ) -> io::Result<Self> {
        let (queue, requests) = mpsc::channel(MAX_QUEUED_WRITES);
        let shared = durable_position.clone();
        let thread = std::thread::Builder::new()
            .name("xebec-log".to_owned())
            .spawn(move || run(&tree, &cipher, requests, &shared))?;
        Ok(Self { queue: Some(queue), thread: Some(thread), durable_position })
    }

    /// Queues a write.
    ///
    /// # Errors
    /// If an earlier write failed, which ends the thread.
    pub(crate) async fn write(&self, write: LogWrite) -> io::Result<()> {
        let queue = self.queue.as_ref().expect("taken only when dropped");
        queue
            .send(write)
            .await
            .map_err(|_| io::Error::other("the log writer has stopped after a failed write"))
    }

    /// Queues a write and waits until it is on disk.
    ///
    /// # Errors
    /// If the write failed.
    pub(crate) async fn write_durably(
        &self,
        records: Vec<LogRecord>,
        progress: DurableProgress,
    ) -> io::Result<()> {
        let (listener, waiter) = oneshot::channel();
        self.write(LogWrite {
            changes: LogChanges::Records(records),
            listener: FlushListener::Caller(listener),
            progress,
        })
        .await?;
        waiter.await.map_err(|_| io::Error::other("the log writer has stopped"))?
    }
}

impl Drop for LogWriter {
    fn drop(&mut self) {
        drop(self.queue.take());
        if let Some(thread) = self.thread.take() {
            // A panic of the thread has been reported by the panic hook.
            let _ = thread.join();
        }
    }
}

fn run(
    tree: &Tree,
    cipher: &RecordCipher,
    mut requests: mpsc::Receiver<LogWrite>,
    durable_position: &SharedDurablePosition,
) {
    let (mut batch, mut purged_end) = (Vec::new(), 0);
    // Progress that is written but not yet flushed.
    let mut written = Vec::new();
    while requests.blocking_recv_many(&mut batch, MAX_QUEUED_WRITES) > 0 {
        purged_end = batch.iter().filter_map(|write| write.progress.purged_end).fold(purged_end, u64::max);
        let outcome = commit(tree, cipher, &batch, purged_end);
        written.extend(
            batch
                .iter()
                .map(|write| write.progress)
                .filter(|progress| *progress != DurableProgress::default()),
        );
        if matches!(outcome, Ok(BatchState::Flushed)) {
            durable_position.advance(written.drain(..));
        }
        let is_unflushed = matches!(outcome, Ok(BatchState::Written));
        let outcome = outcome.map(drop);
        for write in batch.drain(..) {
            let is_awaited = !matches!(write.listener, FlushListener::Nobody);
            assert!(!(is_awaited && is_unflushed), "a write is acknowledged only after its flush");
            notify_listener(write.listener, &outcome);
        }
        if let Err(error) = outcome {
            tracing::error!(%error, "failed to write the log; stopping Raft on this master");
            return;
        }
    }
}

/// How far a batch has come.
enum BatchState {
    /// Nobody waits for it, so the next flush will include it.
    Written,
    Flushed,
}

/// Applies the writes in order, then flushes once if anybody waits for them.
/// A sled batch would be atomic, but costs three writes and three syncs. A power loss
/// leaves a prefix of the writes, and the log's layout makes every prefix valid.
fn commit(
    tree: &Tree,
    cipher: &RecordCipher,
    writes: &[LogWrite],
    purged_end: u64,
) -> io::Result<BatchState> {
    let mut records = 0;
    for write in writes {
        match &write.changes {
            LogChanges::Append(entries) => {
                for entry in entries {
                    records += append(tree, cipher, entry)?;
                }
            }
            LogChanges::Records(changed) => {
                for (key, value) in changed {
                    match value {
                        Some(value) => tree.insert(key, value.clone())?,
                        None => tree.remove(key)?,
                    };
                }
                records += changed.len();
            }
        }
    }
    remove_purged(tree, purged_end, PURGE_BATCH + 2 * records)?;
    #[cfg(test)]
    crate::tests::cluster::slow_disk::delay_slow_writes(writes);
    if writes.iter().all(|write| matches!(write.listener, FlushListener::Nobody)) {
        return Ok(BatchState::Written);
    }
    tree.flush()?;
    Ok(BatchState::Flushed)
}

/// Writes one entry, and returns the number of its records.
fn append(tree: &Tree, cipher: &RecordCipher, entry: &Entry) -> sled::Result<usize> {
    let bytes = types::entry_to_wire(entry).encode_to_vec();
    let chunks = database::seal_chunks(cipher, &entry_key(entry.log_id.index), &bytes);
    let records = chunks.len();
    for (key, chunk) in chunks {
        tree.insert(key, chunk)?;
    }
    Ok(records)
}

/// Deletes some of the purged records. Deleting all at once would delay later writes.
fn remove_purged(tree: &Tree, purged_end: u64, limit: usize) -> sled::Result<()> {
    for key in tree.range(entry_key(0)..entry_key(purged_end)).keys().take(limit) {
        tree.remove(key?)?;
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
