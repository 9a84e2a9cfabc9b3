//! Isolates members from the network. Messages are dropped by the receiver, where it checks their envelope.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use tonic::Status;

use crate::proto::v1::Envelope;

static ISOLATED: Mutex<BTreeSet<(String, u64)>> = Mutex::new(BTreeSet::new());

/// Cuts a member off, until the guard is dropped.
pub(super) struct Isolation(String, u64);

impl Isolation {
    pub(super) fn new(cluster_id: String, raft_id: u64) -> Self {
        ISOLATED.lock().expect("lock is not poisoned").insert((cluster_id.clone(), raft_id));
        Self(cluster_id, raft_id)
    }
}

impl Drop for Isolation {
    fn drop(&mut self) {
        ISOLATED.lock().expect("lock is not poisoned").remove(&(self.0.clone(), self.1));
    }
}

/// Fails if the sender or the receiver is isolated.
pub(crate) fn check_reachable(envelope: &Envelope) -> Result<(), Status> {
    let isolated = ISOLATED.lock().expect("lock is not poisoned");
    let cut = |raft_id| isolated.contains(&(envelope.cluster_id.clone(), raft_id));
    if cut(envelope.from) || cut(envelope.to) { Err(Status::unavailable("cut off")) } else { Ok(()) }
}

/// For each cluster, after how many parts a snapshot's stream breaks, and how many have arrived.
static SNAPSHOT_PARTS: Mutex<BTreeMap<String, (u64, u64)>> = Mutex::new(BTreeMap::new());

/// Breaks the snapshot streams of a cluster.
pub(super) struct SnapshotInterruptions(String);

impl SnapshotInterruptions {
    pub(super) fn new(cluster_id: String, parts_per_stream: u64) -> Self {
        SNAPSHOT_PARTS
            .lock()
            .expect("lock is not poisoned")
            .insert(cluster_id.clone(), (parts_per_stream, 0));
        Self(cluster_id)
    }

    pub(super) fn parts(&self) -> u64 {
        SNAPSHOT_PARTS.lock().expect("lock is not poisoned")[&self.0].1
    }
}

/// Called by the receiver after each part.
pub(crate) fn count_snapshot_part(envelope: Option<&Envelope>) -> Result<(), Status> {
    let mut clusters = SNAPSHOT_PARTS.lock().expect("lock is not poisoned");
    let Some((limit, parts)) = envelope.and_then(|envelope| clusters.get_mut(&envelope.cluster_id)) else {
        return Ok(());
    };
    *parts += 1;
    if parts.is_multiple_of(*limit) { Err(Status::unavailable("cut off")) } else { Ok(()) }
}
