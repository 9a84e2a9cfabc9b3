//! Adapts the Raft node to the API server's `Store` trait. While the master is cut off, requests fail at once, so
//! that their clients have time left to try another master.

use std::sync::Arc;

use tokio::sync::watch;
use xebec_apiserver::store::{MajorityContact, Store, StoreError};
use xebec_history::{HistoryPage, HistoryQuery};
use xebec_raft::{ProposeError, RaftNode};
use xebec_state::{State, Transaction, TransactionReply};

/// The Raft node as the API server's store.
pub(crate) struct RaftStore {
    pub(crate) node: Arc<RaftNode>,
    pub(crate) contact: MajorityContact,
}

#[tonic::async_trait]
impl Store for RaftStore {
    async fn propose(&self, transaction: Transaction) -> Result<TransactionReply, StoreError> {
        // A new leader's loops may start before the contact is confirmed.
        if transaction.fence.is_none() {
            self.contact.check()?;
        }
        self.node.propose(&transaction).await.map_err(store_error)
    }

    async fn barrier(&self) -> Result<(), StoreError> {
        self.contact.check()?;
        tokio::select! {
            biased;
            passed = self.node.barrier() => passed.map_err(store_error),
            error = self.contact.lost() => Err(error),
        }
    }

    fn state(&self) -> Arc<State> {
        self.node.state()
    }

    fn revisions(&self) -> watch::Receiver<u64> {
        self.node.revisions()
    }

    async fn read_history(&self, query: HistoryQuery) -> std::io::Result<Option<HistoryPage>> {
        self.node.read_history(query).await
    }
}

fn store_error(error: ProposeError) -> StoreError {
    match error {
        ProposeError::NoLeader(_) | ProposeError::NotLeading => StoreError::NoLeader(error.to_string()),
        // Raft refuses a transaction only for its size.
        ProposeError::Refused(why) => StoreError::TooLarge(why),
        ProposeError::Full(why) => StoreError::Full(why),
        ProposeError::Unknown(_) => StoreError::Unknown(error.to_string()),
        ProposeError::Stopped(_) => StoreError::Stopped(error.to_string()),
    }
}
