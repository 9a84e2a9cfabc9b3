//! What the changes since a moment say about the end of the objects that existed then.

use std::collections::BTreeMap;

use jiff::Timestamp;
use xebec_state::Key;

use crate::record::HistoryRecord;
use crate::run_state::RunState;
use crate::sealed_secrets::SealTicket;

/// The end of one object.
#[derive(Clone, Debug)]
pub struct Deletion {
    /// The uid of the namespace that it was in.
    pub namespace_uid: String,
    pub(crate) time: Timestamp,
    pub(crate) run_state: RunState,
    pub(crate) ticket: Option<SealTicket>,
    /// Whether it has changed between the moment and its end.
    pub(crate) follows_change: bool,
}

/// The first deletion of each object after a moment.
#[derive(Default)]
pub struct Deletions {
    by_key: BTreeMap<Key, Deletion>,
    first_namespace_uid: String,
}

impl Deletions {
    /// Takes the changes, the newest first. `exists_later` is whether the object exists before its next recorded
    /// change, or now.
    pub fn observe(&mut self, change: &HistoryRecord, exists_later: bool) {
        self.first_namespace_uid.clone_from(&change.namespace_uid);
        let key = change.key();
        let is_deletion = change.after.is_none();
        if !is_deletion && exists_later {
            self.by_key.entry(key).and_modify(|deletion| deletion.follows_change = true);
            return;
        }
        // Only the cleanup of finished work goes without a record.
        let mut run_state = if is_deletion { change.run_state() } else { RunState::Finished };
        // A later object of this name may have done the work.
        if let (RunState::Unfinished, Some(later)) = (run_state, self.by_key.get(&key)) {
            run_state = later.run_state;
        }
        let deletion = Deletion {
            namespace_uid: change.namespace_uid.clone(),
            time: change.time(),
            run_state,
            ticket: SealTicket::from_record(change),
            follows_change: false,
        };
        self.by_key.insert(key, deletion);
    }

    /// The end of the object that had this key at the moment.
    #[must_use]
    pub fn get(&self, key: &Key) -> Option<&Deletion> {
        self.by_key.get(key)
    }

    /// The uid that the namespace had at the moment.
    #[must_use]
    pub fn first_namespace_uid(&self) -> &str {
        &self.first_namespace_uid
    }

    /// Whether the object was in a later namespace of the same name, which may have been another tenant's. If a
    /// controller has created it there, no record says that it is newer than the moment.
    #[must_use]
    pub fn is_of_later_namespace(&self, key: &Key) -> bool {
        self.get(key).is_some_and(|deletion| deletion.namespace_uid != self.first_namespace_uid)
    }
}
