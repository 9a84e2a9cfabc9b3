//! Compares the replicas: from time to time the leader proposes the hash of its state at a revision. A
//! replica with another hash at this revision halts, before it diverges further.

use xebec_state::{StateHash, Transaction};

use crate::leader::LeaderTerm;

/// The number of revisions between two comparisons.
const REVISIONS_PER_CHECK: u64 = 1000;

/// Proposes hashes until the term ends.
pub(crate) async fn run(term: LeaderTerm) {
    let store = term.context.api.store().clone();
    let mut revisions = store.revisions();
    let mut next = store.state().revision() + REVISIONS_PER_CHECK;
    while revisions.wait_for(|revision| *revision >= next).await.is_ok() {
        // Revision and hash must come from the same published state.
        let state = store.state();
        next = state.revision() + REVISIONS_PER_CHECK;
        let transaction = Transaction {
            fence: Some(term.number),
            expect_hash: Some(StateHash { revision: state.revision(), hash: state.hash() }),
            ..Transaction::default()
        };
        if let Err(error) = store.propose(transaction).await {
            tracing::debug!(%error, "failed to propose the state hash");
        }
    }
}
