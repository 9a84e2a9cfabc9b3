//! openraft's state machine. It applies entries to the state in memory, publishes the state once per
//! batch, and only then answers the proposers. An acknowledged write is therefore visible in every
//! later `state()` of this process.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use arc_swap::ArcSwap;
use futures::{Stream, StreamExt};
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine, Snapshot};
use openraft::{EntryPayload, OptionalSend};
use tokio::sync::watch;
use xebec_history::AppliedChange;
use xebec_state::{Key, Operation, State, Transaction, TransactionReply};

use crate::health::digests::DigestHistory;
use crate::history::store::AppliedBatch;
use crate::log::store::LogStore;
use crate::state::store::{AppliedState, StateObserver, StateStore};
use crate::types::{Command, DisplayReply, Entry, LogId, SnapshotMeta, StoredMembership, TypeConfig};

/// The applied state, for readers.
pub(crate) struct PublishedState {
    pub(crate) state: ArcSwap<State>,
    pub(crate) revision: watch::Sender<u64>,
    /// The id of the last applied entry.
    pub(crate) applied: watch::Sender<Option<LogId>>,
    /// The last applied membership. Unlike openraft's effective membership it is committed.
    pub(crate) membership: watch::Sender<StoredMembership>,
    pub(crate) digests: DigestHistory,
}

impl PublishedState {
    pub(crate) fn new(applied: &AppliedState) -> Arc<Self> {
        let digests = DigestHistory::default();
        digests.record(applied);
        Arc::new(Self {
            state: ArcSwap::from_pointee(applied.state.clone()),
            revision: watch::Sender::new(applied.state.revision()),
            applied: watch::Sender::new(applied.last),
            membership: watch::Sender::new(applied.membership.clone()),
            digests,
        })
    }

    fn publish(&self, applied: &AppliedState) {
        self.state.store(Arc::new(applied.state.clone()));
        self.revision.send_if_modified(|revision| {
            let changed = *revision != applied.state.revision();
            *revision = applied.state.revision();
            changed
        });
        self.applied.send_replace(applied.last);
        self.membership.send_if_modified(|known| {
            let changed = known.log_id() != applied.membership.log_id();
            if changed {
                *known = applied.membership.clone();
            }
            changed
        });
    }
}

/// The state machine of one master.
pub(crate) struct StateMachine {
    applied: AppliedState,
    published: Arc<PublishedState>,
    store: StateStore,
    for_history: AppliedBatch,
    // Dropped last. The log's lock guards the state's folder too, and a shutdown waits for the log alone.
    _log: LogStore,
}

impl StateMachine {
    pub(crate) fn new(
        applied: AppliedState,
        store: StateStore,
        published: Arc<PublishedState>,
        log: LogStore,
    ) -> Self {
        Self { applied, published, store, for_history: AppliedBatch::default(), _log: log }
    }

    fn apply_entry(
        &mut self,
        entry: &Entry,
        dirty: &mut BTreeSet<Key>,
    ) -> io::Result<Option<TransactionReply>> {
        debug_assert!(self.applied.last < Some(entry.log_id), "an entry is applied once, and in order");
        let reply = match &entry.payload {
            EntryPayload::Blank => None,
            EntryPayload::Membership(membership) => {
                self.applied.membership = StoredMembership::new(Some(entry.log_id), membership.clone());
                None
            }
            EntryPayload::Normal(command) => Some(self.apply_command(command, entry.log_id, dirty)?),
        };
        // Set after the entry is applied: an entry that stopped this replica must stop it again
        // after a restart.
        self.applied.last = Some(entry.log_id);
        self.published.digests.record(&self.applied);
        Ok(reply)
    }

    /// Stops the replica if this binary cannot read the entry. Skipping it would make the replicas
    /// diverge.
    fn apply_command(
        &mut self,
        command: &Command,
        id: LogId,
        dirty: &mut BTreeSet<Key>,
    ) -> io::Result<TransactionReply> {
        let transaction = Transaction::decode(command.0.clone())
            .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, format!("entry {id}: {error}")))?;
        let term = id.leader_id.term;
        let change = if self.store.history.is_on() {
            AppliedChange::new(&self.applied.state, &transaction)
        } else {
            None
        };
        let reply = self.applied.state.apply(&transaction, term);
        if matches!(reply, TransactionReply::Applied { .. }) {
            self.for_history.changes.extend(change);
            if transaction.is_unattributed {
                self.for_history.last_unattributed = Some(self.applied.state.revision());
            }
            dirty.extend(transaction.operations.into_iter().map(|operation| match operation {
                Operation::Put(key, _) | Operation::Delete(key) => key,
            }));
        }
        Ok(reply)
    }
}

/// A snapshot is an O(1) clone of the state. It is encoded only for the network.
pub(crate) type SnapshotState = State;

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotState;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        Ok((self.applied.last, self.applied.membership.clone()))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        let mut answers = Vec::new();
        let mut dirty = BTreeSet::new();
        let mut outcome = Ok(());
        let first_revision = self.applied.state.revision() + 1;
        while let Some(item) = entries.next().await {
            let (entry, responder) = item?;
            match self.apply_entry(&entry, &mut dirty) {
                Ok(reply) => answers.extend(responder.map(|responder| (responder, reply))),
                Err(error) => {
                    outcome = Err(error);
                    break;
                }
            }
        }
        let revisions = first_revision..self.applied.state.revision() + 1;
        self.store.history.enqueue(std::mem::take(&mut self.for_history), revisions);
        self.published.publish(&self.applied);
        self.store.write_behind(self.applied.clone(), dirty);
        debug_assert_eq!(*self.published.applied.borrow(), self.applied.last, "a proposer finds its write");
        for (responder, reply) in answers {
            responder.send(reply.map(DisplayReply));
        }
        outcome
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder { applied: self.applied.clone(), writer: self.store.observer() }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: State) -> Result<(), io::Error> {
        tracing::info!(
            index = meta.last_log_id.map(|id| id.index),
            applied = self.applied.last.map(|id| id.index),
            revision = snapshot.revision(),
            bytes = snapshot.object_bytes(),
            "installing a snapshot"
        );
        self.applied = AppliedState {
            state: snapshot,
            last: meta.last_log_id,
            membership: meta.last_membership.clone(),
        };
        self.published.publish(&self.applied);
        self.published.digests.record(&self.applied);
        self.store.replace(self.applied.clone());
        // openraft may purge the log up to this snapshot afterwards.
        self.store.observer().wait_written().await
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> Result<Option<openraft::type_config::alias::SnapshotOf<TypeConfig, State>>, io::Error> {
        if self.applied.last.is_none() {
            return Ok(None);
        }
        Ok(Some(snapshot_from_applied(&self.applied)))
    }
}

/// Builds a snapshot after the state is on disk, because openraft may then purge the log up to it.
pub(crate) struct SnapshotBuilder {
    applied: AppliedState,
    /// A builder can wait for a full disk beyond the end of Raft, so it must not keep the database open.
    writer: StateObserver,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = State;

    async fn build_snapshot(
        &mut self,
    ) -> Result<openraft::type_config::alias::SnapshotOf<TypeConfig, State>, io::Error> {
        self.writer.wait_written().await?;
        let index = self.applied.last.map(|id| id.index);
        assert!(index.is_none_or(|index| !self.writer.is_behind(index)), "a snapshot's state is on disk");
        tracing::debug!(index, revision = self.applied.state.revision(), "built a snapshot");
        Ok(snapshot_from_applied(&self.applied))
    }
}

fn snapshot_from_applied(
    applied: &AppliedState,
) -> openraft::type_config::alias::SnapshotOf<TypeConfig, State> {
    let meta = SnapshotMeta { last_log_id: applied.last, last_membership: applied.membership.clone() };
    Snapshot { meta, snapshot: applied.state.clone() }
}
