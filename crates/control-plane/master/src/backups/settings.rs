//! The one setting of backups. It is a record of the masters and no object, so no right to Secrets shows its keys.

use std::collections::BTreeMap;

use anyhow::Result;
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use xebec_kinds::batch::CronSchedule;
use xebec_state::{Key, State};

use super::RECORDS;
use super::retention::BackupRetention;
use crate::pki::SealingKey;

const SEALED_NAME: &str = "the keys of backups";
/// A backup is overdue after one period of the schedule, within these bounds.
const MIN_DELAY: SignedDuration = SignedDuration::from_hours(1);
const MAX_DELAY: SignedDuration = SignedDuration::from_hours(6);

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
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct BackupKeys {
    /// Of the objects and of the repository. No node gets it.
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

    /// When a repeated job is due. It is at once if it has never run on this repository, or only by a clock that was
    /// far ahead.
    pub(crate) fn next_time(
        &self,
        last: Option<Timestamp>,
        now: Timestamp,
        after: impl Fn(Timestamp) -> Option<Timestamp>,
    ) -> Option<Timestamp> {
        let is_plausible = |time: &Timestamp| time.duration_since(now) < MIN_DELAY;
        let since = Some(self.since).filter(is_plausible).unwrap_or(Timestamp::UNIX_EPOCH);
        last.filter(|last| is_plausible(last) && *last >= since).map_or(Some(since), after)
    }

    /// When a backup is due whose last one was at `last`. `None` if none ever is.
    pub(crate) fn due_time(&self, last: Option<Timestamp>, now: Timestamp) -> Option<DueTime> {
        if !self.is_enabled {
            return None;
        }
        let schedule = CronSchedule::parse(&self.schedule).ok()?;
        let due_at = self.next_time(last, now, |last| schedule.next_run(last, last))?;
        let period = schedule.next_run(due_at, due_at).map_or(MAX_DELAY, |next| next.duration_since(due_at));
        Some(DueTime { due_at, overdue_at: due_at.checked_add(period.clamp(MIN_DELAY, MAX_DELAY)).ok()? })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DueTime {
    pub(crate) due_at: Timestamp,
    pub(crate) overdue_at: Timestamp,
}

impl BackupKeys {
    pub(crate) fn seal(&self, sealing_key: &[u8]) -> Result<String> {
        Ok(SealingKey::new(sealing_key)?.encrypt(SEALED_NAME, &serde_json::to_string(self)?)?)
    }

    pub(crate) fn unseal(sealed: &str, sealing_key: &[u8]) -> Result<Self> {
        Ok(serde_json::from_str(&SealingKey::new(sealing_key)?.decrypt(SEALED_NAME, sealed)?)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl BackupSettings {
        pub(crate) fn sample(schedule: &str, since: Timestamp) -> Self {
            Self {
                target: "/b/".to_owned(),
                is_enabled: true,
                schedule: schedule.to_owned(),
                retention: BackupRetention::default(),
                repository_id: String::new(),
                since,
                sealed_keys: String::new(),
            }
        }
    }

    #[test]
    fn a_backup_is_due_at_the_next_run_or_at_once_for_a_new_repository() {
        let time = |text: &str| format!("2026-03-{text}:00Z").parse::<Timestamp>().expect("a time");
        let due = |schedule: &str, last: Option<&str>| {
            let settings = BackupSettings::sample(schedule, time("02T12:00"));
            settings.due_time(last.map(time), time("09T00:00")).map(|it| [it.due_at, it.overdue_at])
        };
        assert_eq!(due("0 3 * * *", None), Some(["02T12:00", "02T18:00"].map(time)));
        assert_eq!(due("0 3 * * *", Some("01T03:00")), Some(["02T12:00", "02T18:00"].map(time)));
        assert_eq!(due("0 3 * * *", Some("03T03:00")), Some(["04T03:00", "04T09:00"].map(time)));
        assert_eq!(due("0 3 * * *", Some("30T03:00")), Some(["02T12:00", "02T18:00"].map(time)));
        assert_eq!(due("@every 5m", Some("03T03:00")), Some(["03T03:05", "03T04:05"].map(time)));
    }
}
