//! Follows the data of a deleted claim through the later claims of its name.
//!
//! An undo hands the data to a new claim, which may be deleted in turn. The newest copy is then under that claim's
//! uid, and the folder and the backups of the first claim are outdated.

use bytes::Bytes;
use xebec_apimachinery::object::Object;
use xebec_volume_records::local_path::{EARLIER_CLAIM, EarlierData};

use crate::capture::uid;
use crate::query::Moment;
use crate::record::HistoryRecord;
use crate::recreate::data_owner_uid;

/// The deleted claims of one name, the newest first.
#[derive(Default)]
pub struct ClaimLineage(Vec<DeletedClaim>);

struct DeletedClaim {
    json: Bytes,
    namespace_uid: String,
    is_deleted_later: bool,
    data_owner: Option<String>,
    /// The uid under which the data was kept that it has got.
    source: Option<String>,
    backup: Option<String>,
}

/// The last claim that had some data.
pub struct LastHolder {
    /// As it was when it was deleted.
    pub claim: Bytes,
    /// The ID of the newest backup of that data.
    pub backup: Option<String>,
}

impl DeletedClaim {
    fn continues(&self, older: &Self) -> bool {
        self.source.is_some() && self.source == older.data_owner
    }
}

impl ClaimLineage {
    /// Takes all changes of the claims of this name, the newest first. `moment` is where the undo leads.
    pub fn observe(&mut self, change: &HistoryRecord, moment: Moment) {
        match (&change.before, &change.after) {
            (Some(json), None) => {
                let claim = Object::from_json_lossy(json);
                let backup = match EarlierData::from_claim(&claim) {
                    _ if !change.last_backup.is_empty() => Some(change.last_backup.clone()),
                    Some(EarlierData::Backup(id)) => Some(id.to_owned()),
                    _ => None,
                };
                self.0.push(DeletedClaim {
                    json: json.clone(),
                    namespace_uid: change.namespace_uid.clone(),
                    is_deleted_later: change.is_after(moment),
                    data_owner: data_owner_uid(&claim).map(str::to_owned),
                    source: claim.annotation(EARLIER_CLAIM).map(str::to_owned),
                    backup,
                });
            }
            // A claim loses the annotation when it is bound.
            (_, Some(json)) => {
                if let Some(last) = self.0.last_mut()
                    && last.source.is_none()
                    && uid(&last.json) == uid(json)
                {
                    last.source = Object::from_json_lossy(json).annotation(EARLIER_CLAIM).map(str::to_owned);
                }
            }
            (None, None) => {}
        }
    }

    /// Follows the data that the claim had at the moment, in the namespace with this uid.
    #[must_use]
    pub fn follow(&self, namespace_uid: &str) -> Option<LastHolder> {
        let first = self.0.iter().rposition(|it| it.is_deleted_later && it.namespace_uid == namespace_uid)?;
        Some(self.follow_from(first))
    }

    /// Follows the data of the last claim that was deleted before the moment. A pod may still have had it then.
    #[must_use]
    pub fn follow_earlier(&self, namespace_uid: &str) -> Option<LastHolder> {
        let first = self.0.iter().position(|it| !it.is_deleted_later && it.namespace_uid == namespace_uid)?;
        Some(self.follow_from(first))
    }

    fn follow_from(&self, first: usize) -> LastHolder {
        let mut last = first;
        for newer in (0..first).rev() {
            if self.0[newer].continues(&self.0[last]) {
                last = newer;
            }
        }
        // An undone claim has no backup of its own at first.
        let mut backed_up = &self.0[last];
        for older in &self.0[last + 1..] {
            if backed_up.backup.is_none() && backed_up.continues(older) {
                backed_up = older;
            }
        }
        LastHolder { claim: self.0[last].json.clone(), backup: backed_up.backup.clone() }
    }
}
