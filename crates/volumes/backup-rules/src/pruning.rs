//! What follows from a check of the target: which claims have lost their backup, and what may expire.

use std::collections::{BTreeSet, HashMap, HashSet};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::listing::{BackupCondition, BackupEntry, BackupListing, ClaimData};
use crate::retention::{BackupRetention, DatedBackup};

/// Enough to tell the backups of a target apart.
const RECORDED_ID_DIGITS: usize = 16;

/// What the last check has left at the target.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TargetInventory {
    /// The beginnings of the IDs of the damaged backups.
    damaged: BTreeSet<String>,
    /// How many backups were not to expire.
    kept: usize,
    /// Later backups have a higher sequence.
    last_sequence: u64,
}

impl TargetInventory {
    /// Whether that check has found a backup to be damaged.
    #[must_use]
    pub fn is_damaged(&self, id: &str) -> bool {
        self.damaged.contains(shorten_id(id))
    }

    /// How many such backups are left.
    #[must_use]
    pub fn count_damaged(&self) -> usize {
        self.damaged.len()
    }

    /// For when another writer has had the target, and has pruned it.
    pub fn forget_count(&mut self) {
        self.kept = 0;
    }

    /// The sequence for the next backup. The target may have lost the one with the highest.
    #[must_use]
    pub fn next_sequence(&self, listing: &BackupListing) -> u64 {
        self.last_sequence.max(listing.last_sequence()).saturating_add(1)
    }
}

fn shorten_id(id: &str) -> &str {
    id.get(..RECORDED_ID_DIGITS).unwrap_or(id)
}

/// What a check has found, beside what the cluster needs.
pub struct PruningFacts<'a> {
    /// With the conditions that this check has found.
    pub listing: &'a BackupListing,
    /// That of the check before.
    pub earlier: &'a TargetInventory,
    /// The data of all claims.
    pub claims: &'a [ClaimData],
    /// The IDs of the backups that a restore waits for.
    pub awaited: &'a HashSet<String>,
}

/// What a pruning does.
#[derive(Debug, PartialEq, Eq)]
pub struct PruningPlan {
    /// The IDs of the backups that go.
    pub expired: Vec<String>,
    /// The IDs of the claims' last backups that are damaged or gone. Those claims need a new one.
    pub lost: HashSet<String>,
    /// What has happened since the check before. With any, nothing expires.
    pub damage: Option<TargetDamage>,
    /// For the next check. It is stored before anything is removed.
    pub inventory: TargetInventory,
}

/// What a target has lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the target has lost files: {damaged} more of its backups are damaged, and {gone} are gone. Their claims are backed up \
     again, and nothing has expired. Check its disk, and whether anything else deletes there"
)]
pub struct TargetDamage {
    /// The backups that can no longer be restored.
    pub damaged: usize,
    /// Those that are no longer listed.
    pub gone: usize,
}

impl PruningFacts<'_> {
    /// Decides.
    #[must_use]
    pub fn plan(&self, retention: BackupRetention, now: Timestamp) -> PruningPlan {
        let backups = self.listing.oldest_first();
        let is_damaged = |backup: &&BackupEntry| backup.condition == BackupCondition::Damaged;
        let is_counted = |backup: &&BackupEntry| {
            backup.lineage.as_ref().is_none_or(|lineage| lineage.sequence <= self.earlier.last_sequence)
        };
        let damage = TargetDamage {
            damaged: backups.iter().filter(is_damaged).filter(|it| !self.earlier.is_damaged(&it.id)).count(),
            gone: self.earlier.kept.saturating_sub(backups.iter().filter(is_counted).count()),
        };
        let damage = (damage.damaged + damage.gone > 0).then_some(damage);
        let expired = if damage.is_some() { Vec::new() } else { self.find_expired(retention, now) };

        let whole =
            HashSet::<&String>::from_iter(backups.iter().filter(|it| !is_damaged(it)).map(|it| &it.id));
        let last_ids = self.claims.iter().filter_map(|data| Some(&data.last.as_ref()?.id));
        PruningPlan {
            lost: last_ids.filter(|id| !whole.contains(id)).cloned().collect(),
            damage,
            inventory: TargetInventory {
                // A pruning that is interrupted leaves expired backups behind, so these count too.
                damaged: backups.iter().filter(is_damaged).map(|it| shorten_id(&it.id).to_owned()).collect(),
                kept: backups.len() - expired.len(),
                last_sequence: self.earlier.last_sequence.max(self.listing.last_sequence()),
            },
            expired,
        }
    }

    fn find_expired(&self, retention: BackupRetention, now: Timestamp) -> Vec<String> {
        let backups = self.listing.oldest_first();
        let by_name = self.claims.iter().map(|data| ((&data.name.namespace, &data.name.claim), data));
        let by_name = HashMap::<_, _>::from_iter(by_name);
        let find_owner = |backup: &BackupEntry| {
            by_name
                .get(&(&backup.name.namespace, &backup.name.claim))
                .copied()
                .filter(|data| data.owns(backup))
        };
        let dated = backups.iter().map(|backup| {
            let is_own = self.listing.find_other_cluster(backup).is_none();
            let owner = if is_own { find_owner(backup) } else { None };
            DatedBackup {
                // All backups of a claim's data are one series, with and without a lineage.
                series: owner.map(|data| &data.name).ok_or_else(|| self.listing.series_of(backup)),
                time: backup.time,
                condition: backup.condition,
                is_live: owner.is_some(),
            }
        });
        let expired =
            retention.find_expired(&Vec::from_iter(dated), now).into_iter().map(|index| &backups[index]);
        // A volume's record names its last backup, so that one does not vanish behind its back.
        let is_needed = |backup: &BackupEntry| {
            self.awaited.contains(&backup.id)
                || find_owner(backup).and_then(|data| data.last.as_ref()).is_some_and(|it| it.id == backup.id)
        };
        expired.filter(|backup| !is_needed(backup)).map(|backup| backup.id.clone()).collect()
    }
}
