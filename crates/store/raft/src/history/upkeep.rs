//! Keeps the history within its limits, and completes it from the other masters.

use std::io;
use std::ops::Range;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use jiff::Timestamp;
use prost::Message as _;
use rangemap::RangeSet;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tonic::Status;
use xebec_history::sealed_secrets::sealed_since;
use xebec_history::{HistoryPage, HistoryQuery, HistoryRecord};

use super::folder::HistoryFolder;
use crate::node::raft_handle::{RaftHandle, to_status};
use crate::proto::v1::{ReadHistoryRequest, ReadHistoryResponse};
use crate::transport::channels::TrafficClass;
use crate::worker::run_blocking;
use crate::{Member, RaftNode};

const EXPIRY_INTERVAL: Duration = Duration::from_secs(3600);
const RETRY_INTERVAL: Duration = Duration::from_secs(30);
const PAGE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a copy waits for a better source, once one master has offered the missing revisions.
const BETTER_SOURCE_TIMEOUT: Duration = Duration::from_secs(3);
/// How long missing revisions wait for a master that does not answer.
const PEER_PATIENCE: Duration = Duration::from_secs(600);
/// With less free space, the history stops growing, long before the store refuses writes.
const LOW_FREE_BYTES: u64 = 512 << 20;
/// How much the history may still grow once the disk is low.
const MIN_ROOM_BYTES: u64 = 4 << 20;

/// How much history a master keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HistoryLimits {
    /// The age at which a change is forgotten.
    pub age: jiff::SignedDuration,
    /// The size of all records.
    pub bytes: u64,
}

/// The limit of the history while the disk is low: its size when the disk became low, plus [`MIN_ROOM_BYTES`].
#[derive(Default)]
struct LowDiskCeiling(Option<u64>);

impl LowDiskCeiling {
    /// Returns how large the disk lets the history be.
    fn update(&mut self, used_bytes: u64, free_bytes: u64) -> u64 {
        if free_bytes >= LOW_FREE_BYTES {
            self.0 = None;
            return u64::MAX;
        }
        *self.0.get_or_insert(used_bytes + MIN_ROOM_BYTES)
    }
}

/// Another master's answer to the request for the first page of missing records.
struct PeerAnswer<'a> {
    id: u64,
    member: &'a Member,
    page: Result<ReadHistoryResponse, Status>,
}

impl PeerAnswer<'_> {
    fn has_any_of(&self, missing: &Range<u64>) -> bool {
        let mut seen = self.page.iter().flat_map(|page| &page.seen);
        seen.any(|(&start, &end)| start.max(missing.start) < end.min(missing.end))
    }
}

/// Collects the answers until all have arrived, or until shortly after the first useful one.
async fn collect_answers<F: Future>(
    mut requests: FuturesUnordered<F>,
    is_useful: impl Fn(&F::Output) -> bool,
) -> Vec<F::Output> {
    let mut answers = Vec::new();
    let mut deadline = Instant::now() + PAGE_TIMEOUT;
    while let Ok(Some(answer)) = timeout_at(deadline, requests.next()).await {
        if is_useful(&answer) {
            deadline = deadline.min(Instant::now() + BETTER_SOURCE_TIMEOUT);
        }
        answers.push(answer);
    }
    answers
}

impl RaftNode {
    /// Sets the limits, once. `None` switches the history off and deletes it.
    pub fn set_history_limits(&self, limits: Option<HistoryLimits>) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let history = self.handle.history.clone();
            if let Some(limits) = limits {
                history.limits.get_or_init(|| limits);
            } else if let Ok(Err(error)) = run_blocking(move || history.remove()).await {
                tracing::warn!(%error, "failed to delete the history");
            }
        })
    }

    /// One page of this master's history. `None` if it is switched off.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn read_history(&self, query: HistoryQuery) -> BoxFuture<'_, io::Result<Option<HistoryPage>>> {
        Box::pin(async move {
            let history = self.handle.history.clone();
            run_blocking(move || history.is_on().then(|| history.read(&query)).transpose()).await?
        })
    }

    /// Like [`RaftNode::read_history`], for a backup: what cannot be read is a gap.
    ///
    /// # Errors
    /// If this master stops.
    pub fn export_history(&self, query: HistoryQuery) -> BoxFuture<'_, io::Result<HistoryPage>> {
        Box::pin(async move {
            let history = self.handle.history.clone();
            Ok(run_blocking(move || history.export_page(&query)).await?)
        })
    }
}

impl RaftHandle {
    /// Writes the queue, and forgets what is beyond the limits.
    pub(crate) async fn bound_history(self) {
        let mut next_expiry = Instant::now();
        let mut ceiling = LowDiskCeiling::default();
        let mut revision = self.published.revision.subscribe();
        while self.history.is_on() {
            let _ = timeout_at(next_expiry, revision.changed()).await;
            let _ = timeout(self.settings.history_interval, self.history.has_work.notified()).await;
            if let Err(error) = self.bound_history_once(&mut next_expiry, &mut ceiling).await
                && self.history.is_on()
            {
                tracing::warn!(%error, "failed to keep the history within its limits");
                next_expiry = Instant::now();
                sleep(RETRY_INTERVAL).await;
            }
        }
    }

    async fn bound_history_once(
        &self,
        next_expiry: &mut Instant,
        ceiling: &mut LowDiskCeiling,
    ) -> io::Result<()> {
        let history = self.history.clone();
        let (used, free) =
            self.with_history(move |folder| Ok((folder.charged_bytes(), history.free_bytes()?))).await?;
        let Some(limits) = self.history.limits.get() else { return Ok(()) };
        let room = limits.bytes.min(ceiling.update(used, free));
        if used <= room && Instant::now() < *next_expiry {
            return Ok(());
        }
        *next_expiry = Instant::now() + EXPIRY_INTERVAL;
        // Making room for many changes at once keeps the copying rare.
        let bytes = if used > room { room / 4 * 3 } else { u64::MAX };
        let oldest_ms = Timestamp::now().checked_sub(limits.age).map_or(i64::MIN, Timestamp::as_millisecond);
        self.with_history(move |folder| folder.forget(bytes, oldest_ms)).await?;
        let sealed_ms = sealed_since(&self.published.state.load(), Timestamp::now()).as_millisecond();
        // On a full disk this fails, and the compaction makes room for the next attempt.
        let secrets_forgotten = self.with_history(move |folder| folder.forget_secrets(sealed_ms)).await;
        while self.with_history(HistoryFolder::compact).await? {}
        secrets_forgotten
    }

    /// Copies missing revisions from the other masters. Those that nobody has become a gap.
    pub(crate) async fn complete_history(self) {
        let mut revision = self.published.revision.subscribe();
        let mut last_complete = Instant::now();
        while self.history.is_on() {
            sleep(self.settings.history_interval).await;
            let applied = 0..*revision.borrow_and_update() + 1;
            let history = self.history.clone();
            let missing = self
                .with_history(move |folder| history.check_room().map(|()| folder.seen.gaps(&applied).next()));
            match missing.await {
                Ok(Some(missing)) if self.history.limits.get().is_some() => {
                    self.fill(missing, last_complete.elapsed() < PEER_PATIENCE).await;
                    continue;
                }
                Ok(None) => tokio::select! {
                    _ = revision.changed() => {}
                    () = self.history.was_opened.notified() => {}
                },
                Ok(Some(_)) | Err(_) => {}
            }
            last_complete = Instant::now();
        }
    }

    /// Copies one range of missing revisions, or records it as a gap. With `waits_for_all`, it becomes a gap only
    /// if every master has answered.
    async fn fill(&self, missing: Range<u64>, waits_for_all: bool) {
        let membership = self.membership();
        let peers = membership.nodes().filter(|(id, _)| **id != self.peers.own_id);
        let start = missing.start;
        let ask = |(&id, member)| async move {
            PeerAnswer { id, member, page: self.ask_for_history(id, member, start).await }
        };
        let requests: FuturesUnordered<_> = peers.map(ask).collect();
        let asked = requests.len();
        let mut answers = collect_answers(requests, |answer| answer.has_any_of(&missing)).await;
        let mut have_all_answered = answers.len() == asked;
        // Try the master with the longest complete history first, because a copy inherits the gaps of its source.
        answers.sort_by_key(|answer| answer.page.as_ref().map_or(u64::MAX, |page| page.complete_after));
        for answer in answers {
            match self.copy_history(answer, &missing).await {
                Ok(true) => return,
                Ok(false) => {}
                Err(_) => have_all_answered = false,
            }
        }
        if have_all_answered || !waits_for_all {
            // After a failure they are still missing in the next round.
            let _ = self
                .with_history(|folder| {
                    folder.add([folder.gap_for(&missing)])?;
                    folder.seen.insert(missing);
                    Ok(())
                })
                .await;
        }
    }

    /// Copies another master's records, and returns whether it had any of the missing revisions. Later records are
    /// copied too, since a gap among them may cover the missing ones.
    async fn copy_history(&self, answer: PeerAnswer<'_>, missing: &Range<u64>) -> Result<bool, Status> {
        if !answer.has_any_of(missing) {
            return answer.page.map(|_| false);
        }
        let mut page = answer.page?;
        let ranges = page.seen.iter().map(|(&start, &end)| start.max(missing.start)..end);
        let seen: RangeSet<u64> = ranges.filter(|range| !range.is_empty()).collect();
        loop {
            let records: Result<Vec<_>, _> = page.records.into_iter().map(HistoryRecord::decode).collect();
            let records = records.map_err(io::Error::from)?;
            self.with_history(|folder| folder.add(records)).await?;
            let Some(next) = page.next_revision else { break };
            page = self.ask_for_history(answer.id, answer.member, next).await?;
        }
        let record_as_seen = |folder: &mut HistoryFolder| {
            folder.seen.extend(seen);
            folder.sync()
        };
        self.with_history(record_as_seen).await?;
        Ok(true)
    }

    async fn ask_for_history(
        &self,
        id: u64,
        member: &Member,
        first_revision: u64,
    ) -> Result<ReadHistoryResponse, Status> {
        let mut client = self.peer_client(id, member, TrafficClass::Data).map_err(to_status)?;
        let call =
            client.read_history(ReadHistoryRequest { envelope: self.peers.envelope(id), first_revision });
        Ok(timeout(PAGE_TIMEOUT, call).await.map_err(io::Error::from)??.into_inner())
    }

    pub(crate) async fn answer_history(&self, first_revision: u64) -> io::Result<ReadHistoryResponse> {
        if !self.history.is_on() {
            return Ok(ReadHistoryResponse::default());
        }
        let answer = move |folder: &mut HistoryFolder| {
            let page = folder.read(&HistoryQuery::copy(first_revision..u64::MAX))?;
            Ok(ReadHistoryResponse {
                records: page.records.iter().map(|record| record.encode_to_vec().into()).collect(),
                next_revision: page.next.map(|next| next.revisions.start),
                seen: folder.seen.iter().map(|range| (range.start, range.end)).collect(),
                complete_after: folder.complete_after(),
            })
        };
        self.with_history(answer).await
    }

    async fn with_history<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut HistoryFolder) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let history = self.history.clone();
        run_blocking(move || history.with_folder(work)).await?
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_slow_master_is_awaited_only_while_no_other_has_the_records() {
        for (useful, expected) in [(1, vec![1, 2]), (50, vec![1, 2, 50])] {
            let answer_after = |seconds| async move {
                sleep(Duration::from_secs(seconds)).await;
                seconds
            };
            let requests = [50, 2, 1].into_iter().map(answer_after).collect();
            assert_eq!(collect_answers(requests, |answer| *answer == useful).await, expected);
        }
    }

    #[test]
    fn the_history_stops_growing_while_the_disk_is_low() {
        let mut ceiling = LowDiskCeiling::default();
        let used_and_free_mib = [(100, 600), (120, 500), (124, 400), (90, 450), (90, 512), (95, 10)];
        let room = used_and_free_mib.map(|(used, free)| ceiling.update(used << 20, free << 20));
        assert_eq!(room, [u64::MAX, 124 << 20, 124 << 20, 124 << 20, u64::MAX, 99 << 20]);
    }
}
