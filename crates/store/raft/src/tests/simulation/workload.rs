//! Clients that write and read through any member, and the rules for what they get.
//!
//! Every write has a value of its own, and revisions order all writes. So a history is linearizable if each answer is
//! at least as new as every answer before its request, and fits the one list of changes that all members end with.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use smol_str::SmolStr;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use xebec_state::{Key, Operation, Precondition, State, Transaction, TransactionReply};

use super::cluster::SimulatedCluster;
use super::{host, random};
use crate::{ProposeError, RaftNode};

pub(super) const RESOURCE: &str = "configmaps";
const NAMES: [&str; 3] = ["a", "b", "c"];
const CLIENTS: usize = 4;

/// The revision and the value of each object.
type Objects = BTreeMap<SmolStr, (u64, Bytes)>;

#[derive(Default, Hash)]
struct History {
    /// The highest revision in any answer so far.
    newest: u64,
    writes: u64,
    /// The values of acknowledged writes, by their revision.
    acknowledged: BTreeMap<u64, Bytes>,
    /// The values whose writers were told that nothing was written.
    rejected: BTreeSet<Bytes>,
    /// For each conditional write, the revision that its object had to have.
    conditions: BTreeMap<Bytes, u64>,
    /// What each read has shown, by its revision.
    reads: BTreeSet<(u64, Objects)>,
}

pub(super) struct Workload {
    history: SharedHistory,
    stop: CancellationToken,
    clients: JoinSet<()>,
}

#[derive(Clone, Default)]
struct SharedHistory(Arc<Mutex<History>>);

impl Workload {
    pub(super) fn start() -> Self {
        let history = SharedHistory::default();
        let stop = CancellationToken::new();
        let clients = (0..CLIENTS).map(|_| run_client(history.clone(), stop.clone())).collect();
        Self { history, stop, clients }
    }

    /// Stops the clients, and checks their history against every member of a healthy cluster.
    pub(super) async fn finish(self, cluster: &SimulatedCluster) {
        self.stop.cancel();
        self.clients.join_all().await;
        // After this write, none with an unknown outcome can take effect anymore.
        cluster.retry("write", async |node| node.propose(&Transaction::default()).await.map(drop)).await;
        let mut hashes = BTreeSet::new();
        for &id in &cluster.members {
            let node = cluster.node(id);
            cluster.retry("read", async |_| node.barrier().await).await;
            self.history.lock().check(&node.state());
            hashes.insert(node.state().hash());
        }
        assert_eq!(hashes.len(), 1, "the members end with different objects");
        let history = self.history.lock();
        let mut hasher = DefaultHasher::new();
        history.hash(&mut hasher);
        let writes = history.acknowledged.len();
        let reads = history.reads.len();
        cluster.trace(format_args!("{writes} writes, {reads} reads, history {:x}", hasher.finish()));
    }
}

async fn run_client(history: SharedHistory, stop: CancellationToken) {
    while !stop.is_cancelled() {
        random::pause(1..120).await;
        let mut members = host::all_running();
        // A master serves no client while it rebuilds.
        members.retain(|running| !running.node.is_rebuilding());
        if members.is_empty() {
            continue;
        }
        let member = random::choose(&members);
        if random::one_in(2) {
            history.read(&member.node).await;
        } else {
            history.write(&member.node).await;
        }
    }
}

impl SharedHistory {
    fn lock(&self) -> MutexGuard<'_, History> {
        self.0.lock().expect("lock is not poisoned")
    }

    async fn read(&self, node: &RaftNode) {
        let newest = self.lock().newest;
        if node.barrier().await.is_err() {
            return;
        }
        let state = node.state();
        let mut history = self.lock();
        let revision = state.revision();
        assert!(revision >= newest, "a read shows revision {revision}, after a client has seen {newest}");
        let objects =
            state.list(RESOURCE, None).map(|(_, name, it)| (name.clone(), (it.revision, it.value.clone())));
        history.reads.insert((revision, objects.collect()));
        history.newest = history.newest.max(revision);
    }

    async fn write(&self, node: &RaftNode) {
        let key = Key::new(RESOURCE, "default", random::choose(&NAMES));
        let condition = match node.state().get(&key) {
            Some(entry) if random::one_in(2) => Some(entry.revision),
            _ => None,
        };
        let (newest, value) = self.lock().begin_write(condition);
        let transaction = Transaction {
            preconditions: Vec::from_iter(condition.map(|at| Precondition::AtRevision(key.clone(), at))),
            operations: vec![Operation::Put(key, value.clone())],
            ..Transaction::default()
        };
        let outcome = node.propose(&transaction).await;
        let mut history = self.lock();
        match outcome {
            Ok(TransactionReply::Applied { revisions }) => {
                let revision = revisions[0];
                assert!(
                    revision > newest,
                    "a write gets revision {revision}, after a client has seen {newest}"
                );
                assert!(
                    node.state().revision() >= revision,
                    "the member lacks the write that it has answered"
                );
                assert_eq!(history.acknowledged.insert(revision, value), None, "two writes got {revision}");
                history.newest = history.newest.max(revision);
            }
            Err(ProposeError::Unknown(_)) => {}
            Ok(TransactionReply::Refused(_)) | Err(_) => drop(history.rejected.insert(value)),
        }
    }
}

impl History {
    /// Returns the newest revision so far, and a new value. Some values take several sectors.
    fn begin_write(&mut self, condition: Option<u64>) -> (u64, Bytes) {
        self.writes += 1;
        let value = Bytes::from(format!("{:width$}", self.writes, width = random::choose(&[1, 1, 1500])));
        self.conditions.extend(condition.map(|revision| (value.clone(), revision)));
        (self.newest, value)
    }

    fn check(&self, state: &State) {
        assert!(state.revision() >= self.newest, "revision {} is lost", self.newest);
        let mut objects = Objects::new();
        let mut values = BTreeSet::new();
        let mut reads = self.reads.iter().skip_while(|(revision, _)| *revision == 0).peekable();
        for event in state.events(RESOURCE, 0).expect("all events fit into the ring") {
            let revision = event.revision;
            let value = &event.value;
            assert!(values.insert(value), "the write at {revision} took effect twice");
            assert!(!self.rejected.contains(value), "the write at {revision} was reported as not written");
            assert!(self.acknowledged.get(&revision).is_none_or(|it| it == value), "{revision} was replaced");
            let condition = self.conditions.get(value);
            assert!(
                condition.is_none_or(|at| *at == event.previous_revision),
                "{revision} broke its condition"
            );
            objects.insert(event.key.name.clone(), (revision, value.clone()));
            while let Some((_, shown)) = reads.next_if(|(at, _)| *at == revision) {
                assert!(*shown == objects, "a read showed other objects at revision {revision}");
            }
        }
        assert!(reads.next().is_none(), "a read showed a revision that has no event");
    }
}
