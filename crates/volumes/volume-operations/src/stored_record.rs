//! Changes a record of the backups that users and the leader both write.

use serde::Serialize;
use xebec_apimachinery::error::{ApiError, Reason};

use xebec_apiserver::store::put_json;
use xebec_state::{Key, Precondition, State, Transaction, TransactionReply};

use crate::master::VolumeMaster;

const MAX_ATTEMPTS: usize = 5;

/// Stores what `derive` makes of the state, unless that is `None`. `term` is that of a leader's loop.
pub(crate) async fn replace_record<T: Serialize>(
    master: &VolumeMaster,
    key: Key,
    term: Option<u64>,
    derive: impl Fn(&State) -> Option<T>,
) -> Result<(), ApiError> {
    for _ in 0..MAX_ATTEMPTS {
        let state = master.state();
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
        if let TransactionReply::Applied { .. } = master.api.store().propose(transaction).await? {
            return Ok(());
        }
        master.barrier().await?;
    }
    Err(ApiError::new(Reason::Conflict, "the record of backups has changed meanwhile: try again"))
}
