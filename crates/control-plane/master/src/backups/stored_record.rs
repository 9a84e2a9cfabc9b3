//! Changes a record of the backups that users and the leader both write.

use serde::Serialize;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_raft::RaftNode;
use xebec_state::{Key, Precondition, State, Transaction, TransactionReply};

use crate::json_record::put_json;
use crate::services::cluster::api_error;

const MAX_ATTEMPTS: usize = 5;

/// Stores what `derive` makes of the state, unless that is `None`. `term` is that of a leader's loop.
pub(super) async fn replace_record<T: Serialize>(
    node: &RaftNode,
    key: Key,
    term: Option<u64>,
    derive: impl Fn(&State) -> Option<T>,
) -> Result<(), ApiError> {
    for _ in 0..MAX_ATTEMPTS {
        let state = node.state();
        let Some(operation) = derive(&state).map(|record| put_json(key.clone(), &record)) else {
            return Ok(());
        };
        let unchanged = match state.get(&key) {
            Some(entry) => Precondition::AtRevision(key.clone(), entry.revision),
            None => Precondition::Absent(key.clone()),
        };
        let transaction = Transaction {
            preconditions: vec![unchanged],
            operations: vec![operation],
            fence: term,
            ..Transaction::default()
        };
        if let TransactionReply::Applied { .. } = node.propose(&transaction).await.map_err(api_error)? {
            return Ok(());
        }
        node.barrier().await.map_err(api_error)?;
    }
    Err(ApiError::new(Reason::Conflict, "the record of backups has changed meanwhile: try again"))
}
