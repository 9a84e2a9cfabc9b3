//! Queues applied changes for the history's folder. Whoever uses the folder writes the queue first, so a reader
//! finds every change of the state that it has seen.

use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::{fs, io};

use jiff::Timestamp;
use rangemap::RangeSet;
use tokio::sync::Notify;
use xebec_files::if_found;
use xebec_history::{AppliedChange, HistoryPage, HistoryQuery, HistoryRecord, RecordSelection};

use super::folder::HistoryFolder;
use super::upkeep::HistoryLimits;
use super::{HISTORY_FOLDER, segments};
use crate::disk::record_cipher::RecordCipher;
use crate::disk::space;
use crate::settings::RaftSettings;

/// A queue of this size is written at once.
const WRITE_BYTES: usize = 1 << 20;
/// The size of the queue from which a large change is recorded only as a gap of its object. So a flood of large
/// changes leaves room for everybody else's.
const CROWDED_BYTES: usize = 48 << 20;
const LARGE_CHANGE_BYTES: usize = 32 << 10;
const MAX_QUEUE_BYTES: usize = 64 << 20;

/// What applied entries have for the history.
#[derive(Default)]
pub(crate) struct AppliedBatch {
    pub(crate) changes: Vec<AppliedChange>,
    /// The revision of the last entry that a release up to 0.2.0 has stored. Such an entry names no author, so nobody
    /// knows whether it belongs in the history.
    pub(crate) last_unattributed: Option<u64>,
}

#[derive(Default)]
struct ChangeQueue {
    applied: AppliedBatch,
    revisions: RangeSet<u64>,
    bytes: usize,
}

/// The history's queue and its folder. The default value is switched off.
#[derive(Default)]
pub(crate) struct HistoryStore {
    state_dir: PathBuf,
    cipher: RecordCipher,
    settings: RaftSettings,
    is_on: AtomicBool,
    is_failing: AtomicBool,
    queue: Mutex<ChangeQueue>,
    /// Opened on first use, so that no start waits for it.
    folder: Mutex<Option<HistoryFolder>>,
    pub(super) limits: OnceLock<HistoryLimits>,
    pub(super) has_work: Notify,
    /// Notified after the folder was opened. That may have found damage, which the upkeep then repairs.
    pub(super) was_opened: Notify,
}

impl HistoryStore {
    pub(crate) fn new(state_dir: &Path, cipher: &RecordCipher, settings: RaftSettings) -> Self {
        Self {
            state_dir: state_dir.to_owned(),
            cipher: cipher.clone(),
            settings,
            is_on: true.into(),
            ..Self::default()
        }
    }

    pub(crate) fn is_on(&self) -> bool {
        self.is_on.load(Ordering::Relaxed)
    }

    /// Queues all changes of these revisions. Never waits for the disk.
    pub(crate) fn enqueue(&self, batch: AppliedBatch, revisions: Range<u64>) {
        let mut queue = lock(&self.queue);
        if revisions.is_empty() || !self.is_on() || queue.bytes > MAX_QUEUE_BYTES {
            return;
        }
        for mut change in batch.changes {
            if queue.bytes > CROWDED_BYTES && change.bytes() > LARGE_CHANGE_BYTES {
                change.forget_content();
            }
            queue.bytes += change.bytes();
            queue.applied.changes.push(change);
        }
        queue.applied.last_unattributed = batch.last_unattributed.or(queue.applied.last_unattributed);
        queue.revisions.insert(revisions);
        if queue.bytes >= WRITE_BYTES {
            self.has_work.notify_one();
        }
    }

    /// Runs `work` on the folder. If that finds damage, the next use reads the folder anew.
    pub(super) fn with_folder<T>(
        &self,
        work: impl FnOnce(&mut HistoryFolder) -> io::Result<T>,
    ) -> io::Result<T> {
        let mut slot = lock(&self.folder);
        if !self.is_on() {
            return Err(io::Error::other("the history is closed"));
        }
        let mut folder = match slot.take() {
            Some(folder) => folder,
            None => HistoryFolder::open(&self.state_dir.join(HISTORY_FOLDER), &self.cipher, self.settings)
                .inspect(|_| self.was_opened.notify_one())?,
        };
        let ChangeQueue { applied, revisions, .. } = std::mem::take(&mut *lock(&self.queue));
        let AppliedBatch { mut changes, last_unattributed } = applied;
        // Skip what the folder has already: a start applies the end of the log again.
        changes.retain(|change| !folder.seen.contains(&change.revision()));
        let gap = last_unattributed
            .filter(|revision| !folder.seen.contains(revision))
            .map(|revision| HistoryRecord::cluster_gap(revision, Timestamp::now().as_millisecond()));
        let mut records = AppliedChange::into_records(changes).chain(gap).peekable();
        if records.peek().is_none() || self.report(folder.add(records)) {
            folder.seen.extend(revisions);
        }
        let outcome = work(&mut folder);
        match outcome.as_ref().map_err(io::Error::kind) {
            Err(io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof | io::ErrorKind::NotFound) => {
                self.report(folder.sync());
            }
            _ => *slot = Some(folder),
        }
        outcome
    }

    /// Logs the first failure of a series, and returns whether this was a success.
    fn report(&self, outcome: io::Result<()>) -> bool {
        let was_failing = self.is_failing.swap(outcome.is_err(), Ordering::Relaxed);
        if !was_failing && let Err(error) = &outcome {
            tracing::warn!(%error, "cannot write the history: this master will lack some changes");
        }
        outcome.is_ok()
    }

    pub(super) fn free_bytes(&self) -> io::Result<u64> {
        space::free_bytes(&self.state_dir)
    }

    pub(super) fn check_room(&self) -> io::Result<()> {
        segments::check_room(&self.state_dir)
    }

    /// Makes all queued changes durable, as far as the disk allows.
    pub(crate) fn sync(&self) {
        if self.is_on() {
            // Contain a panic: the caller is the state's writer, which must not fail because of the history.
            let synced = catch_unwind(AssertUnwindSafe(|| self.with_folder(HistoryFolder::sync)));
            self.report(synced.unwrap_or_else(|_| Err(io::Error::other("it met a bug"))));
        }
    }

    /// Switches the history off, and waits until nobody uses the folder.
    pub(crate) fn close(&self) {
        self.is_on.store(false, Ordering::Relaxed);
        *lock(&self.folder) = None;
        *lock(&self.queue) = ChangeQueue::default();
    }

    /// Closes the history, and deletes it.
    pub(crate) fn remove(&self) -> io::Result<()> {
        self.close();
        if_found(fs::remove_dir_all(self.state_dir.join(HISTORY_FOLDER))).map(drop)
    }

    /// Reads one page. If that finds damage, a second attempt opens the folder anew and answers without that part.
    pub(super) fn read(&self, query: &HistoryQuery) -> io::Result<HistoryPage> {
        let read = || self.with_folder(|folder| folder.read(query));
        read().or_else(|_| read())
    }

    /// All records up to a revision, for a backup. What is missing or unreadable becomes a gap, so this never fails.
    pub(crate) fn export(&self, revision: u64) -> impl Iterator<Item = HistoryRecord> {
        let pages =
            std::iter::successors(Some(self.export_page(&HistoryQuery::copy(0..revision + 1))), |page| {
                Some(self.export_page(page.next.as_ref()?))
            });
        pages.flat_map(|page| page.records)
    }

    /// One page of an export. After the wanted records come the gaps with later revisions, because such a gap may
    /// cover wanted records that were forgotten.
    pub(super) fn export_page(&self, query: &HistoryQuery) -> HistoryPage {
        let Range { start, end } = query.revisions;
        let is_copy = query.selection == RecordSelection::Copy;
        let read = self.read(query).and_then(|mut page| {
            if is_copy && page.next.is_none() {
                page.records.extend(self.with_folder(|folder| {
                    Ok(folder.seen.gaps(&(0..end)).last().map(|it| folder.gap_for(&it)))
                })?);
                page.next = Some(HistoryQuery {
                    selection: RecordSelection::Gaps,
                    ..HistoryQuery::copy(end..u64::MAX)
                });
            }
            Ok(page)
        });
        read.unwrap_or_else(|_| {
            // The query for the later gaps starts where the export ends.
            let export_end = if is_copy { end } else { start };
            let gap = HistoryRecord::cluster_gap(export_end - 1, Timestamp::now().as_millisecond());
            HistoryPage { records: vec![gap], next: None, is_incomplete: true }
        })
    }

    /// Stores an export as the whole history up to a revision. An empty export, as in a backup of release 0.2.0,
    /// leaves those revisions missing.
    pub(crate) fn import(
        &self,
        records: impl IntoIterator<Item = io::Result<HistoryRecord>>,
        revision: u64,
    ) -> io::Result<()> {
        let mut records = records.into_iter().peekable();
        self.fill(|folder| {
            if records.peek().is_some() {
                folder.seen.insert(0..revision + 1);
            }
            let mut read = Ok(());
            folder.add(records.map_while(|record| record.map_err(|error| read = Err(error)).ok()).fuse())?;
            read
        })
    }

    /// Makes this a copy of another folder.
    pub(crate) fn copy_from(&self, source: &Self) -> io::Result<()> {
        self.fill(|folder| {
            let mut next = Some(HistoryQuery::copy(0..u64::MAX));
            while let Some(query) = next {
                let page = source.read(&query)?;
                folder.add(page.records)?;
                next = page.next;
            }
            folder.seen = source.with_folder(|original| Ok(original.seen.clone()))?;
            Ok(())
        })
    }

    /// Writes a new folder durably, or leaves none: a restore or a new key matters more than the history.
    fn fill(&self, write: impl FnOnce(&mut HistoryFolder) -> io::Result<()>) -> io::Result<()> {
        if self.report(self.with_folder(|folder| write(folder).and_then(|()| folder.sync()))) {
            Ok(())
        } else {
            self.remove()
        }
    }
}

/// Locks a mutex even if it is poisoned. A panic leaves the folder's slot empty, so the next use reads it anew.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
