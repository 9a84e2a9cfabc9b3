//! The interface to the replicated store: propose, barrier, applied state, and notification of new
//! revisions.
//!
//! The master implements it with Raft, tests with `fake::MemoryStore`.

pub(crate) mod codec;
pub(crate) mod lookup;
mod majority_contact;
pub(crate) mod stored_json;

use std::sync::Arc;

use tokio::sync::watch;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_history::{HistoryPage, HistoryQuery};
use xebec_state::{Key, ObjectEntry, Operation, State, Transaction, TransactionReply};

pub use majority_contact::MajorityContact;

/// The API object of an entry, with its `resourceVersion`. Logs an error if it cannot be read whole.
///
/// Controllers get the rest of such an object. If they took it for missing, they would collect what it owns.
#[must_use]
pub fn decode_entry(entry: &ObjectEntry) -> Option<Object> {
    codec::decode(entry)
        .ok()
        .or_else(|| Some(codec::decode_lossy(entry)).filter(|part| !part.name().is_empty()))
}

/// Stores a record of the masters, as opposed to an API object.
pub fn put_json(key: Key, record: &impl serde::Serialize) -> Operation {
    Operation::Put(key, serde_json::to_vec(record).expect("plain data serializes").into())
}

/// The replicated store, as seen by one process.
#[tonic::async_trait]
pub trait Store: Send + Sync + 'static {
    /// Proposes a transaction and forwards it to the leader unless it is fenced. Returns `Ok` only once
    /// this process's own [`Store::state`] includes the write.
    ///
    /// # Errors
    /// [`StoreError`]; after [`StoreError::Unknown`] the write may have been applied.
    async fn propose(&self, transaction: Transaction) -> Result<TransactionReply, StoreError>;

    /// Waits until this process's state includes everything that was acknowledged anywhere before the
    /// call.
    ///
    /// # Errors
    /// [`StoreError`] if there is no quorum.
    async fn barrier(&self) -> Result<(), StoreError>;

    /// The state that this process has applied, which may be behind the leader's.
    fn state(&self) -> Arc<State>;

    /// The revision of [`Store::state`], updated after each published batch.
    fn revisions(&self) -> watch::Receiver<u64>;

    /// One page of the history, which has the changes up to [`Store::state`]. `None` if it is switched off.
    ///
    /// # Errors
    /// If the disk fails.
    async fn read_history(&self, query: HistoryQuery) -> std::io::Result<Option<HistoryPage>>;
}

/// Why a store operation failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// Nothing was written: there is no leader, or it cannot be reached.
    #[error("no leader: {0}")]
    NoLeader(String),
    /// The write may have been applied or may still be: wait for a barrier and read again.
    #[error("the outcome is unknown: {0}")]
    Unknown(String),
    /// Nothing was written: the transaction is too large, so a retry cannot succeed.
    #[error("{0}")]
    TooLarge(String),
    /// Nothing was written: the store has no room.
    #[error("{0}")]
    Full(String),
    /// This process is shutting down.
    #[error("stopping: {0}")]
    Stopped(String),
}

impl From<StoreError> for ApiError {
    fn from(error: StoreError) -> Self {
        match &error {
            StoreError::NoLeader(_) | StoreError::Stopped(_) => {
                Self::new(Reason::ServiceUnavailable, format!("{error}; try again"))
            }
            StoreError::TooLarge(_) => {
                Self::new(Reason::RequestEntityTooLarge, format!("{error}: write fewer or smaller objects"))
            }
            StoreError::Full(why) => Self::new(Reason::InsufficientStorage, why.clone()),
            StoreError::Unknown(detail) => {
                let message = format!(
                    "the outcome of the write is unknown ({detail}): read again before you repeat it"
                );
                Self::new(Reason::Timeout, message)
            }
        }
    }
}
