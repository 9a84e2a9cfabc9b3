//! Which backup a restore takes.

use jiff::Timestamp;
use xebec_volume_records::volume_restore::BackupChoice;

use crate::listing::{BackupCondition, BackupEntry, BackupListing, ClaimData};

/// As restic shows an ID.
const SHORT_ID_DIGITS: usize = 8;

/// Whose backups a request may name.
#[derive(Clone, Copy, Debug)]
pub struct BackupScope<'a> {
    /// The name of the namespace.
    pub namespace: &'a str,
    /// `None` also for earlier namespaces of this name, which may have been another tenant's.
    pub namespace_uid: Option<&'a str>,
}

impl BackupScope<'_> {
    /// Whether a backup is one of them.
    #[must_use]
    pub fn contains(&self, backup: &BackupEntry) -> bool {
        backup.name.namespace == self.namespace
            && self.namespace_uid.is_none_or(|uid| backup.name.namespace_uid == uid)
    }
}

/// The backup for a restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChosenBackup<'a> {
    /// It is not damaged.
    pub backup: &'a BackupEntry,
    /// The best of the newer backups of the same data.
    pub passed_over: Option<&'a BackupEntry>,
}

/// Why a restore has no backup.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChoiceError {
    /// A name fits nothing.
    #[error(
        "namespace {namespace} has no backup with the ID or the claim {name:?}: see `xctl volume backups`"
    )]
    Unknown {
        /// That of the request.
        namespace: String,
        /// What the request has named.
        name: String,
    },
    /// The start of an ID fits several.
    #[error("the IDs of several backups begin with {0}: give more digits")]
    Ambiguous(String),
    /// With the ID of the backup that comes closest.
    #[error("backup {0:.8} is damaged: name another one of `xctl volume backups` with --from")]
    Damaged(String),
    /// For a restored cluster.
    #[error("the target has no backup of the claim's data")]
    NoneOfData,
}

impl BackupListing {
    /// The backup for an order on the claim `own`. `find_claim` looks up a claim of its namespace.
    ///
    /// # Errors
    /// If there is none, or only a damaged one.
    pub fn choose(
        &self,
        choice: &BackupChoice,
        own: &ClaimData,
        find_claim: impl FnOnce(&str) -> Option<ClaimData>,
    ) -> Result<ChosenBackup<'_>, ChoiceError> {
        let scope =
            BackupScope { namespace: &own.name.namespace, namespace_uid: Some(&own.name.namespace_uid) };
        match choice {
            BackupChoice::Named(name) => self.choose_named(scope, name, find_claim(name).as_ref()),
            BackupChoice::Since(time) => {
                self.choose_own(own).or_else(|error| self.choose_next_unnumbered(own, *time).ok_or(error))
            }
        }
    }

    /// The newest backup of a claim's data among those in the best condition.
    ///
    /// # Errors
    /// If there is none, or only a damaged one.
    pub fn choose_own(&self, data: &ClaimData) -> Result<ChosenBackup<'_>, ChoiceError> {
        self.choose_best(|backup| data.owns(backup))
    }

    /// The backup whose ID begins with `name`, or else the newest of the claim with that name. `named_claim` is that
    /// claim, if it exists. A whole ID cannot be guessed, so it also reaches an earlier namespace.
    ///
    /// # Errors
    /// If there is none, or only a damaged one.
    pub fn choose_named(
        &self,
        scope: BackupScope<'_>,
        name: &str,
        named_claim: Option<&ClaimData>,
    ) -> Result<ChosenBackup<'_>, ChoiceError> {
        let is_named = |backup: &&BackupEntry| {
            backup.id == name && backup.name.namespace == scope.namespace
                || name.len() >= SHORT_ID_DIGITS && backup.id.starts_with(name) && scope.contains(backup)
        };
        let mut by_id = self.oldest_first().iter().filter(is_named);
        match (by_id.next(), by_id.next()) {
            (Some(only), None) => return self.choose_best(|backup| backup.id == only.id),
            (Some(_), Some(_)) => return Err(ChoiceError::Ambiguous(name.to_owned())),
            (None, _) => {}
        }
        match named_claim.map(|data| self.choose_own(data)) {
            None | Some(Err(ChoiceError::NoneOfData)) => {}
            Some(own) => return own,
        }
        // The data of the last claim with this name that has any backup.
        let of_name = self.oldest_first().iter().filter(|it| scope.contains(it) && it.name.claim == name);
        let newest = of_name.max_by_key(|backup| self.find_other_cluster(backup).is_none());
        let newest = newest.ok_or_else(|| ChoiceError::Unknown {
            namespace: scope.namespace.to_owned(),
            name: name.to_owned(),
        })?;
        self.choose_best(|backup| self.series_of(backup) == self.series_of(newest) && scope.contains(backup))
    }

    /// Another cluster's backups count only if this one has made none that can be restored.
    fn choose_best(&self, is_wanted: impl Fn(&BackupEntry) -> bool) -> Result<ChosenBackup<'_>, ChoiceError> {
        let newest_first =
            Vec::from_iter(self.oldest_first().iter().rev().filter(|backup| is_wanted(backup)));
        let is_of_other = |backup: &BackupEntry| self.find_other_cluster(backup).is_some();
        let rank =
            |it: &BackupEntry| (it.condition == BackupCondition::Damaged, is_of_other(it), it.condition);
        let best = newest_first.iter().enumerate().min_by_key(|(_, backup)| rank(backup));
        let (index, &backup) = best.ok_or(ChoiceError::NoneOfData)?;
        if backup.condition == BackupCondition::Damaged {
            return Err(ChoiceError::Damaged(backup.id.clone()));
        }
        let newer = newest_first[..index].iter().copied().filter(|newer| !is_of_other(newer));
        Ok(ChosenBackup { backup, passed_over: newer.min_by_key(|newer| newer.condition) })
    }

    /// Objects that release 0.4.0 has saved may name a backup that has expired since.
    fn choose_next_unnumbered(&self, data: &ClaimData, time: Timestamp) -> Option<ChosenBackup<'_>> {
        let is_later = |it: &&BackupEntry| it.lineage.is_none() && it.name == data.name && it.time >= time;
        let whole = self.oldest_first().iter().filter(|it| it.condition != BackupCondition::Damaged);
        let backup = whole.filter(is_later).min_by_key(|it| (it.condition, it.time))?;
        Some(ChosenBackup { backup, passed_over: None })
    }
}

#[cfg(test)]
mod tests {
    use xebec_volume_records::volume_backup::LastBackup;

    use super::*;
    use crate::listing::ClaimName;

    fn name(namespace: &str, uid: &str) -> ClaimName {
        ClaimName { namespace: namespace.to_owned(), namespace_uid: uid.to_owned(), claim: "data".to_owned() }
    }

    /// As release 0.4.0 has made it.
    fn backup(id: &str, namespace: &str, uid: &str, second: i64) -> BackupEntry {
        BackupEntry {
            id: id.repeat(64),
            name: name(namespace, uid),
            time: Timestamp::constant(second, 0),
            condition: BackupCondition::Sound,
            lineage: None,
        }
    }

    fn choose(choice: &BackupChoice) -> Option<String> {
        let backups = vec![
            backup("a", "shop", "old", 1),
            backup("b", "shop", "new", 2),
            backup("c", "shop", "new", 3),
            backup("d", "bank", "x", 4),
            backup("e", "shop", "new", 365 * 86400),
        ];
        let listing = BackupListing::new(backups, Vec::new(), Timestamp::constant(5, 0));
        let last = match choice {
            BackupChoice::Since(time) => Some(LastBackup {
                id: String::new(),
                time: *time,
                ended_at: *time,
                cluster_id: String::new(),
            }),
            BackupChoice::Named(_) => None,
        };
        let own = ClaimData {
            name: name("shop", "new"),
            origin_uid: "1".to_owned(),
            last,
            created_at: Timestamp::MIN,
        };
        listing.choose(choice, &own, |_| None).ok().map(|chosen| chosen.backup.id[..1].to_owned())
    }

    #[test]
    fn a_tenant_names_only_backups_of_the_own_namespace() {
        for (name, expected) in [
            ("data".to_owned(), Some("c")),
            ("b".repeat(8), Some("b")),
            ("b".repeat(7), None),
            ("a".repeat(63), None),
            ("a".repeat(64), Some("a")),
            ("d".repeat(64), None),
        ] {
            assert_eq!(choose(&BackupChoice::Named(name.clone())).as_deref(), expected, "{name}");
        }
    }

    #[test]
    fn objects_without_a_lineage_get_the_backup_of_their_time_or_else_the_next() {
        let since = [1, 2, 3, 4].map(|second| choose(&BackupChoice::Since(Timestamp::constant(second, 0))));
        assert_eq!(since.each_ref().map(Option::as_deref), [Some("b"), Some("b"), Some("c"), Some("c")]);
    }
}
