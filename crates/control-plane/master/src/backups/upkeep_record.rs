//! What the leader remembers about the target as a whole: the last backup of the objects, and the last pruning.

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_raft::RaftNode;
use xebec_state::{Key, Precondition, State, Transaction, TransactionReply};

use super::RECORDS;
use super::settings::{BackupSettings, DueTime};
use crate::json_record::put_json;
use crate::services::cluster::api_error;

/// Less than a day, so that a pruning follows each daily backup.
const PRUNE_INTERVAL: SignedDuration = SignedDuration::from_hours(23);
const MAX_ATTEMPTS: usize = 5;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct UpkeepRecord {
    pub(crate) objects_saved_at: Option<Timestamp>,
    pub(crate) objects_error: String,
    pub(crate) pruned_at: Option<Timestamp>,
    pub(crate) prune_error: String,
    /// From before a pruning removes anything, until none of its removals can still arrive. No backup runs meanwhile.
    pub(crate) is_pruning: bool,
    pub(crate) prune_requests: u64,
    pub(crate) served_prune_requests: u64,
    /// The checks that have passed. It tells which part of the data is read next.
    pub(crate) checks: u32,
}

impl UpkeepRecord {
    fn key() -> Key {
        Key::new(RECORDS, "", "upkeep")
    }

    pub(crate) fn load(state: &State) -> Self {
        state
            .get(&Self::key())
            .and_then(|entry| serde_json::from_slice(&entry.value).ok())
            .unwrap_or_default()
    }

    /// `term` is that of a leader's loop.
    pub(crate) async fn edit(
        node: &RaftNode,
        term: Option<u64>,
        change: impl Fn(&mut Self),
    ) -> Result<(), ApiError> {
        for _ in 0..MAX_ATTEMPTS {
            let state = node.state();
            let mut record = Self::load(&state);
            change(&mut record);
            let unchanged = match state.get(&Self::key()) {
                Some(entry) => Precondition::AtRevision(Self::key(), entry.revision),
                None => Precondition::Absent(Self::key()),
            };
            let transaction = Transaction {
                preconditions: vec![unchanged],
                operations: vec![put_json(Self::key(), &record)],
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

    pub(crate) fn is_prune_requested(&self) -> bool {
        self.prune_requests > self.served_prune_requests
    }

    pub(crate) fn prune_time(&self, settings: &BackupSettings, now: Timestamp) -> Option<DueTime> {
        let due_at = settings.next_time(self.pruned_at, now, |last| last.checked_add(PRUNE_INTERVAL).ok())?;
        let overdue_at = due_at.checked_add(PRUNE_INTERVAL).ok()?;
        settings.is_enabled.then_some(DueTime { due_at, overdue_at })
    }
}
