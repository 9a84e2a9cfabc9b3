//! Isolates members from the network. Messages are dropped by the receiver, where it checks their envelope.

use std::collections::BTreeSet;
use std::sync::Mutex;

use tonic::Status;
use xebec_rpc::raft::v1::Envelope;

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
