//! An in-memory store, a fixed clock and sequential ids, for the tests of this crate and of its
//! users.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use tokio::sync::watch;
use xebec_history::{AppliedChange, HistoryIndex, HistoryPage, HistoryQuery, HistoryRecord};
use xebec_state::{ProposalId, State, Transaction, TransactionReply};

use crate::clock::{Clock, IdGenerator};
use crate::{ApiServer, ApiServerSettings, RequestContext, SecretSeal, Store, StoreError, system_objects};

/// An in-memory [`Store`]. It can lag behind the writes of other processes, as a follower does, and
/// lose the results of proposals.
pub struct MemoryStore {
    inner: Mutex<MemoryStoreState>,
    revisions: watch::Sender<u64>,
}

struct MemoryStoreState {
    /// The state that the cluster has committed.
    latest: State,
    /// The state that this process has applied.
    applied: Arc<State>,
    term: u64,
    faults: VecDeque<ProposalFault>,
    delayed: Option<Transaction>,
    cut_off: bool,
    latency: Option<Duration>,
    history: HistoryIndex<HistoryRecord>,
}

/// A fault of the next proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProposalFault {
    /// It is applied, but the result is lost.
    AnswerLost,
    /// It is not applied, and the result is lost.
    ProposalLost,
    /// The result is lost, and it is applied just before the next proposal.
    Delayed,
    /// It is not applied and the result is lost, but another client's identical transaction is applied.
    LostToTwin,
    /// There is no leader.
    NoLeader,
}

impl Default for MemoryStore {
    fn default() -> Self {
        let inner = MemoryStoreState {
            latest: State::default(),
            applied: Arc::default(),
            term: 1,
            faults: VecDeque::new(),
            delayed: None,
            cut_off: false,
            latency: None,
            history: HistoryIndex::default(),
        };
        Self { inner: Mutex::new(inner), revisions: watch::Sender::new(0) }
    }
}

impl MemoryStore {
    /// Makes the next proposal fail. Several faults are used one after the other.
    pub fn inject(&self, fault: ProposalFault) {
        self.lock().faults.push_back(fault);
    }

    /// Applies a write of another process. This process sees it at its next barrier or write.
    pub fn propose_elsewhere(&self, transaction: &Transaction) -> TransactionReply {
        self.lock().apply(transaction)
    }

    /// The committed state, whatever this process has applied.
    #[must_use]
    pub fn latest(&self) -> State {
        self.lock().latest.clone()
    }

    /// Disconnects this process from the others, or reconnects it. A disconnected process receives no
    /// writes, and its barriers fail.
    pub fn cut_off(&self, is: bool) {
        self.lock().cut_off = is;
    }

    /// Makes each proposal take this long, as with a slow disk.
    pub fn set_latency(&self, latency: Duration) {
        self.lock().latency = Some(latency);
    }

    /// Adds a gap to the history.
    pub fn add_gap(&self, gap: HistoryRecord) {
        self.lock().add_record(gap);
    }

    /// Starts a new term. Fenced writes of the old one fail.
    pub fn set_term(&self, term: u64) {
        self.lock().term = term;
    }

    fn lock(&self) -> MutexGuard<'_, MemoryStoreState> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn publish(&self, inner: &mut MemoryStoreState) {
        inner.applied = Arc::new(inner.latest.clone());
        self.revisions.send_replace(inner.latest.revision());
    }
}

impl MemoryStoreState {
    fn apply(&mut self, transaction: &Transaction) -> TransactionReply {
        let change = AppliedChange::new(&self.latest, transaction);
        let reply = self.latest.apply(transaction, self.term);
        if let (TransactionReply::Applied { .. }, Some(record)) =
            (&reply, AppliedChange::into_records(change).next())
        {
            self.add_record(record);
        }
        reply
    }

    fn add_record(&mut self, record: HistoryRecord) {
        self.history.extend(vec![self.history.entry(&record.clone(), 0, record)]);
    }
}

#[tonic::async_trait]
impl Store for MemoryStore {
    async fn propose(&self, transaction: Transaction) -> Result<TransactionReply, StoreError> {
        let latency = self.lock().latency;
        match latency {
            Some(latency) => tokio::time::sleep(latency).await,
            // A real quorum never responds immediately.
            None => tokio::task::yield_now().await,
        }
        let inner = &mut *self.lock();
        if let Some(delayed) = inner.delayed.take() {
            inner.apply(&delayed);
        }
        match inner.faults.pop_front() {
            Some(ProposalFault::Delayed) => {
                inner.delayed = Some(transaction);
                return Err(StoreError::Unknown("injected fault".into()));
            }
            Some(ProposalFault::NoLeader) => return Err(StoreError::NoLeader("injected fault".into())),
            Some(ProposalFault::ProposalLost) => return Err(StoreError::Unknown("injected fault".into())),
            Some(ProposalFault::LostToTwin) => {
                let twin = Transaction { id: Some(ProposalId::from_random(u64::MAX)), ..transaction };
                inner.apply(&twin);
                return Err(StoreError::Unknown("injected fault".into()));
            }
            Some(ProposalFault::AnswerLost) => {
                inner.apply(&transaction);
                return Err(StoreError::Unknown("injected fault".into()));
            }
            None => {}
        }
        let reply = inner.apply(&transaction);
        self.publish(inner);
        Ok(reply)
    }

    async fn barrier(&self) -> Result<(), StoreError> {
        let inner = &mut *self.lock();
        if inner.cut_off {
            return Err(StoreError::NoLeader("injected fault".into()));
        }
        if inner.applied.revision() != inner.latest.revision() {
            self.publish(inner);
        }
        Ok(())
    }

    fn state(&self) -> Arc<State> {
        self.lock().applied.clone()
    }

    fn revisions(&self) -> watch::Receiver<u64> {
        self.revisions.subscribe()
    }

    async fn read_history(&self, query: HistoryQuery) -> std::io::Result<Option<HistoryPage>> {
        let inner = self.lock();
        let (entries, next) = inner.history.select(&query);
        Ok(Some(HistoryPage {
            records: entries.iter().map(|it| it.location.clone()).collect(),
            next,
            is_incomplete: false,
        }))
    }
}

/// A clock that only moves when a test advances it.
#[derive(Debug)]
pub struct FixedClock(Mutex<Timestamp>);

impl Default for FixedClock {
    fn default() -> Self {
        Self(Mutex::new("2026-11-24T10:00:00Z".parse().expect("a time")))
    }
}

impl FixedClock {
    /// Advances the clock.
    pub fn advance(&self, seconds: i64) {
        let mut now = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *now = now.checked_add(SignedDuration::from_secs(seconds)).expect("a test's time");
    }
}

impl Clock for FixedClock {
    fn now(&self) -> Timestamp {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Sequential ids, starting at 1.
#[derive(Debug, Default)]
pub struct SequentialIds {
    uids: AtomicU64,
    randoms: AtomicU64,
    proposals: AtomicU64,
}

impl IdGenerator for SequentialIds {
    fn uid(&self) -> String {
        format!("00000000-0000-4000-8000-{:012}", 1 + self.uids.fetch_add(1, Ordering::Relaxed))
    }

    fn random(&self) -> u64 {
        1 + self.randoms.fetch_add(1, Ordering::Relaxed)
    }

    fn proposal(&self) -> ProposalId {
        ProposalId::from_random(1 + self.proposals.fetch_add(1, Ordering::Relaxed))
    }
}

/// A server on a [`MemoryStore`], with its store and clock.
pub struct FakeApiServer {
    /// The server.
    pub server: Arc<ApiServer>,
    /// The store.
    pub store: Arc<MemoryStore>,
    /// The clock.
    pub clock: Arc<FixedClock>,
    /// A user with all permissions.
    pub admin: RequestContext,
}

impl FakeApiServer {
    /// A fixture with the system objects.
    pub async fn new() -> Self {
        let store = Arc::new(MemoryStore::default());
        let clock = Arc::new(FixedClock::default());
        let ids = Arc::new(SequentialIds::default());
        let secret_seal = Some(SecretSeal::new(b"the key of a test"));
        let settings =
            ApiServerSettings { clock: clock.clone(), ids, secret_seal, ..ApiServerSettings::default() };
        let server = Arc::new(ApiServer::new(store.clone(), settings));
        let admin = RequestContext::internal("test");
        for object in system_objects::all() {
            server.apply_missing(&admin, object).await.expect("a system object is valid");
        }
        Self { server, store, clock, admin }
    }
}
