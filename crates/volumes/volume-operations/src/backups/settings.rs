//! The one setting of backups. It is a record of the masters and no object, so no right to Secrets shows its keys.

use std::collections::BTreeMap;

use anyhow::Result;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use xebec_apimachinery::error::ApiError;
use xebec_backup_rules::retention::BackupRetention;
use xebec_backup_rules::schedule::BackupSchedule;
use xebec_backup_rules::target_writer::TargetRole;
use xebec_kinds::batch::CronSchedule;

use xebec_state::{Key, State};

use super::RECORDS;
use super::upkeep_record::UpkeepRecord;
use crate::master::{MasterHost, VolumeMaster};
use crate::stored_record::replace_record;

pub(super) const SEALED_NAME: &str = "the keys of backups";
pub(crate) const DEFAULT_SCHEDULE: &str = "0 3 * * *";
pub(crate) const DEFAULT_READ_BACK_DAYS: u32 = 30;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct BackupSettings {
    /// It ends with a slash.
    pub(crate) target: String,
    /// Without it, the target is only read.
    pub(crate) is_enabled: bool,
    pub(crate) schedule: String,
    pub(crate) retention: BackupRetention,
    pub(crate) repository_id: String,
    /// Since when the cluster uses this repository. Earlier backups are in another one.
    pub(crate) since: Timestamp,
    /// The [`BackupKeys`], under the masters' sealing key.
    pub(crate) sealed_keys: String,
    #[serde(default)]
    pub(crate) role: TargetRole,
    /// The IDs of the clusters from whose objects this one descends, the oldest first.
    #[serde(default)]
    pub(crate) ancestors: Vec<String>,
    /// So many daily checks read all data back. With 0 they read none.
    #[serde(default = "default_read_back_days")]
    pub(crate) read_back_days: u32,
}

fn default_read_back_days() -> u32 {
    DEFAULT_READ_BACK_DAYS
}

/// No node gets any of them.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct BackupKeys {
    /// Of the objects and of the repository.
    pub(crate) passphrase: String,
    /// Of the repository alone.
    pub(crate) master_key: String,
    /// Of a bucket.
    pub(crate) variables: BTreeMap<String, String>,
}

impl BackupSettings {
    pub(crate) fn key() -> Key {
        Key::new(RECORDS, "", "settings")
    }

    pub(crate) fn load(state: &State) -> Option<Self> {
        serde_json::from_slice(&state.get(&Self::key())?.value).ok()
    }

    /// Stores what `change` makes of the present settings, unless that is `None`.
    pub(crate) async fn replace(
        master: &VolumeMaster,
        term: Option<u64>,
        change: impl Fn(Option<Self>) -> Option<Self>,
    ) -> Result<(), ApiError> {
        replace_record(master, Self::key(), term, |state| change(Self::load(state))).await
    }

    /// Does nothing if the cluster has got another repository meanwhile.
    pub(crate) async fn store_role(
        &self,
        master: &VolumeMaster,
        term: Option<u64>,
        role: TargetRole,
    ) -> Result<(), ApiError> {
        let adjust = |record: &mut UpkeepRecord| match role {
            // The earlier writer has pruned, which is no loss.
            TargetRole::Writer => record.inventory.forget_count(),
            TargetRole::Heir => {}
            TargetRole::Standby | TargetRole::Reader => record.drop_requests(),
        };
        UpkeepRecord::edit(master, term, adjust).await?;
        let change = |stored: Option<Self>| {
            Some(Self { role, ..stored.filter(|stored| stored.repository_id == self.repository_id)? })
        };
        Self::replace(master, term, change).await
    }

    /// That of the setting, whoever writes.
    pub(crate) fn parse_schedule(&self) -> Option<BackupSchedule> {
        Some(BackupSchedule { cron: CronSchedule::parse(&self.schedule).ok()?, since: self.since })
    }

    /// `None` while this cluster makes no backups.
    pub(crate) fn find_own_schedule(&self) -> Option<BackupSchedule> {
        if self.is_enabled && self.role == TargetRole::Writer { self.parse_schedule() } else { None }
    }

    /// Why a user's request for a backup is not served.
    pub(crate) fn find_refusal(settings: Option<&Self>) -> Option<&'static str> {
        match settings.filter(|settings| settings.is_enabled) {
            Some(settings) if settings.role.takes_requests() => None,
            Some(settings) => settings.role.describe_limit(),
            None => Some(super::target::NOT_ENABLED),
        }
    }
}

impl BackupKeys {
    pub(crate) fn seal(&self, host: &dyn MasterHost) -> Result<String> {
        host.seal(SEALED_NAME, &serde_json::to_string(self)?)
    }

    pub(crate) fn unseal(sealed: &str, host: &dyn MasterHost) -> Result<Self> {
        Ok(serde_json::from_str(&host.unseal(SEALED_NAME, sealed)?)?)
    }
}
