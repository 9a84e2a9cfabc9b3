//! A client that sends random reads and writes and records their results.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Instant;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::master_connection::{MasterConnection, Protocol};
use super::operation::{ObjectVersion, Operation, OperationCall, OperationKind, OperationResult};

/// There are few values, so most writes restore one that the object had before.
const DISTINCT_VALUES: u64 = 4;

/// The state that the clients of one round share.
pub(crate) struct SharedHistory {
    pub(crate) masters: Vec<MasterConnection>,
    /// The names of the ConfigMaps.
    pub(crate) names: Vec<String>,
    pub(crate) started_at: Instant,
    /// The number of recorded operations.
    pub(crate) answered: AtomicUsize,
    pub(crate) stop: AtomicBool,
}

pub(crate) struct HistoryClient {
    number: usize,
    shared: Arc<SharedHistory>,
    random: StdRng,
    /// The index of the master that gets the next request.
    master: usize,
    /// The last version seen of each ConfigMap, or `None` if it did not exist. A ConfigMap without an
    /// entry has to be read first.
    seen: HashMap<String, Option<ObjectVersion>>,
    operations: Vec<Operation>,
}

impl HistoryClient {
    pub(crate) fn new(number: usize, seed: u64, shared: Arc<SharedHistory>) -> Self {
        let master = number % shared.masters.len();
        let random = StdRng::seed_from_u64(seed);
        Self { number, shared, random, master, seen: HashMap::new(), operations: Vec::new() }
    }

    /// Sends operations until the round ends and returns them.
    pub(crate) async fn run(mut self) -> Vec<Operation> {
        while !self.shared.stop.load(Ordering::Relaxed) {
            let call = self.random_call();
            self.send(call).await;
        }
        self.operations
    }

    fn random_call(&mut self) -> OperationCall {
        let name = &self.shared.names[self.random.random_range(0..self.shared.names.len())];
        let seen = self.seen.get(name).copied();
        let (action, value) = match (self.random.random_range(0..100), seen) {
            (0..15, _) => (OperationKind::Get, 0),
            (15..22, _) => (OperationKind::DryRun, 0),
            (22..40, _) => (OperationKind::Patch, self.random.random_range(0..DISTINCT_VALUES)),
            (40..47, _) => (OperationKind::Delete, 0),
            // Clients that saw the same revision write identical bytes, like replicas that increment a
            // counter.
            (_, Some(Some(seen))) => (OperationKind::Put, (seen.value + 1) % DISTINCT_VALUES),
            (_, Some(None)) => (OperationKind::Create, self.random.random_range(0..DISTINCT_VALUES)),
            (_, None) => (OperationKind::Get, 0),
        };
        let at_revision = match seen.flatten() {
            Some(seen) if action == OperationKind::Put => seen.revision,
            _ => 0,
        };
        OperationCall { name: name.clone(), action, value, at_revision }
    }

    async fn send(&mut self, call: OperationCall) {
        let protocol = if self.random.random() { Protocol::Rest } else { Protocol::Grpc };
        let request = call.request();
        let call_ns = self.now_ns();
        let answer = OperationResult::read(self.shared.masters[self.master].send(protocol, &request).await);
        let return_ns = self.now_ns();
        if matches!(answer, None | Some(OperationResult::Unknown)) || self.random.random_ratio(1, 20) {
            self.master = self.random.random_range(0..self.shared.masters.len());
        }
        let Some(answer) = answer else { return };
        self.record_version(&call, answer);
        self.operations.push(Operation { client: self.number, call, answer, call_ns, return_ns });
        self.shared.answered.fetch_add(1, Ordering::Relaxed);
    }

    fn record_version(&mut self, call: &OperationCall, answer: OperationResult) {
        let seen = match answer {
            OperationResult::Done(version) if call.action != OperationKind::Delete => Some(version),
            OperationResult::Done(_) | OperationResult::Missing => None,
            OperationResult::Exists | OperationResult::Conflict | OperationResult::Unknown => {
                self.seen.remove(&call.name);
                return;
            }
        };
        self.seen.insert(call.name.clone(), seen);
    }

    fn now_ns(&self) -> u64 {
        u64::try_from(self.shared.started_at.elapsed().as_nanos()).expect("the elapsed time fits into u64")
    }
}
