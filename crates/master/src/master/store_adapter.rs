//! Adapts the Raft node to the API server's `Store` trait.

use std::sync::Arc;

use tokio::sync::watch;
use xebec_apiserver::store::{Store, StoreError};
use xebec_history::{HistoryPage, HistoryQuery};
use xebec_raft::{ProposeError, RaftNode};
use xebec_state::{State, Transaction, TransactionReply};

/// The Raft node as the API server's store.
pub(crate) struct RaftStore(pub Arc<RaftNode>);

#[tonic::async_trait]
impl Store for RaftStore {
    async fn propose(&self, transaction: Transaction) -> Result<TransactionReply, StoreError> {
        self.0.propose(&transaction).await.map_err(store_error)
    }

    async fn barrier(&self) -> Result<(), StoreError> {
        self.0.barrier().await.map_err(store_error)
    }

    fn state(&self) -> Arc<State> {
        self.0.state()
    }

    fn revisions(&self) -> watch::Receiver<u64> {
        self.0.revisions()
    }

    async fn read_history(&self, query: HistoryQuery) -> std::io::Result<Option<HistoryPage>> {
        self.0.read_history(query).await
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
