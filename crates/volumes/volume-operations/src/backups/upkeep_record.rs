//! What the leader remembers about the target as a whole: the last backup of the objects, and the last pruning.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use xebec_apimachinery::error::ApiError;
use xebec_backup_rules::pruning::TargetInventory;

use xebec_state::{Key, State};

use super::RECORDS;
use crate::master::VolumeMaster;
use crate::stored_record::replace_record;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct UpkeepRecord {
    pub(crate) objects_saved_at: Option<Timestamp>,
    pub(crate) objects_error: String,
    pub(crate) objects_requests: u64,
    pub(crate) served_objects_requests: u64,
    /// These two are of the default setting.
    pub(crate) default_saved_at: Option<Timestamp>,
    pub(crate) default_error: String,
    pub(crate) pruned_at: Option<Timestamp>,
    pub(crate) prune_error: String,
    /// From before a check changes anything, until no change of it or of its pruning can still arrive. No backup runs
    /// meanwhile.
    pub(crate) is_pruning: bool,
    /// A backup has failed for lack of room. What it has stored would make all others fail too.
    pub(crate) has_leftovers: bool,
    pub(crate) prune_requests: u64,
    pub(crate) served_prune_requests: u64,
    /// The checks that have ended. It tells which part of the data is read next.
    pub(crate) checks: u32,
    pub(crate) inventory: TargetInventory,
}

impl UpkeepRecord {
    pub(crate) fn key() -> Key {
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
        master: &VolumeMaster,
        term: Option<u64>,
        change: impl Fn(&mut Self),
    ) -> Result<(), ApiError> {
        let derive = |state: &State| {
            let mut record = Self::load(state);
            change(&mut record);
            Some(record)
        };
        replace_record(master, Self::key(), term, derive).await
    }

    pub(crate) fn is_prune_requested(&self) -> bool {
        self.prune_requests > self.served_prune_requests
    }

    pub(crate) fn are_objects_requested(&self) -> bool {
        self.objects_requests > self.served_objects_requests
    }

    /// For a cluster that does not write to the target.
    pub(crate) fn drop_requests(&mut self) {
        self.served_objects_requests = self.objects_requests;
        self.served_prune_requests = self.prune_requests;
    }
}
