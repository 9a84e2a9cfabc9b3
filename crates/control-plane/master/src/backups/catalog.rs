//! The backups that the repository has. A snapshot never changes, so a master reads each one once.

use std::collections::HashMap;

use anyhow::{Context as _, Result, bail};
use jiff::Timestamp;
use tokio::sync::Mutex;
use xebec_node_rpc::v1::DescribeTask;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_rpc::v1::VolumeBackup;
use xebec_volume_backup::StorageAccess;
use xebec_volume_records::volume_restore::BackupChoice;

use super::target::BackupTarget;

/// As restic shows an ID.
const SHORT_ID_DIGITS: usize = 8;

/// By their IDs. Holding the lock also makes the callers take turns at the target.
#[derive(Default)]
pub(crate) struct BackupCatalog(Mutex<HashMap<String, VolumeBackup>>);

impl BackupCatalog {
    /// The oldest first.
    pub(crate) async fn list(&self, target: &BackupTarget) -> Result<Vec<VolumeBackup>> {
        let mut known = self.0.lock().await;
        let stored = target.storage(StorageAccess::Read).list_snapshots().await?;
        known.retain(|id, _| stored.contains_key(id));
        let ids = Vec::from_iter(stored.into_keys().filter(|id| !known.contains_key(id)));
        if !ids.is_empty() {
            let described =
                target.run_here(Task::Describe(DescribeTask { ids }), StorageAccess::Read).await?;
            known.extend(described.backups.into_iter().map(|backup| (backup.id.clone(), backup)));
        }
        let mut backups = Vec::from_iter(known.values().filter(|it| !it.namespace.is_empty()).cloned());
        backups.sort_by_cached_key(|backup| (start_time(backup), backup.claim.clone()));
        Ok(backups)
    }
}

pub(crate) fn start_time(backup: &VolumeBackup) -> Timestamp {
    backup.time.parse().unwrap_or_default()
}

/// Whose backups a request may name.
pub(crate) struct BackupScope<'a> {
    pub(crate) namespace: &'a str,
    /// `None` also for earlier namespaces of this name, which may have been another tenant's.
    pub(crate) namespace_uid: Option<&'a str>,
}

impl BackupScope<'_> {
    pub(crate) fn contains(&self, backup: &VolumeBackup) -> bool {
        backup.namespace == self.namespace && self.namespace_uid.is_none_or(|uid| backup.namespace_uid == uid)
    }

    /// `backups` has the oldest first. A whole ID cannot be guessed, so it also reaches an earlier namespace.
    pub(crate) fn choose(
        &self,
        backups: &[VolumeBackup],
        claim: &str,
        choice: &BackupChoice,
    ) -> Result<VolumeBackup> {
        let mut own = backups.iter().filter(|backup| self.contains(backup));
        let name = match choice {
            BackupChoice::Named(name) => name,
            BackupChoice::Since(time) => {
                let found = own.find(|backup| backup.claim == claim && start_time(backup) >= *time);
                return found
                    .cloned()
                    .with_context(|| format!("the target has no backup of the claim since {time:.0}"));
            }
        };
        if let Some(exact) =
            backups.iter().find(|backup| backup.namespace == self.namespace && backup.id == *name)
        {
            return Ok(exact.clone());
        }
        let mut by_id =
            own.clone().filter(|backup| name.len() >= SHORT_ID_DIGITS && backup.id.starts_with(name));
        match (by_id.next(), by_id.next()) {
            (Some(only), None) => Ok(only.clone()),
            (Some(_), Some(_)) => bail!("the IDs of several backups begin with {name}: give more digits"),
            (None, _) => own.rfind(|backup| backup.claim == *name).cloned().with_context(|| {
                format!(
                    "namespace {} has no backup with the ID or the claim {name:?}: see `xctl volume backups`",
                    self.namespace
                )
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tenant_names_only_backups_of_the_own_namespace() {
        let backup = |id: &str, namespace: &str, uid: &str, second: i64| VolumeBackup {
            id: id.repeat(64),
            namespace: namespace.to_owned(),
            namespace_uid: uid.to_owned(),
            claim: "data".to_owned(),
            time: Timestamp::constant(second, 0).to_string(),
            ..VolumeBackup::default()
        };
        let backups = [
            backup("a", "shop", "old", 1),
            backup("b", "shop", "new", 2),
            backup("c", "shop", "new", 3),
            backup("d", "bank", "x", 4),
        ];
        let scope = BackupScope { namespace: "shop", namespace_uid: Some("new") };
        let choose = |choice| scope.choose(&backups, "data", &choice).ok().map(|it| it.id[..1].to_owned());
        for (name, expected) in [
            ("data".to_owned(), Some("c")),
            ("b".repeat(8), Some("b")),
            ("b".repeat(7), None),
            ("a".repeat(63), None),
            ("a".repeat(64), Some("a")),
            ("d".repeat(64), None),
        ] {
            assert_eq!(choose(BackupChoice::Named(name.clone())).as_deref(), expected, "{name}");
        }
        let since = [1, 3, 4].map(|second| choose(BackupChoice::Since(Timestamp::constant(second, 0))));
        assert_eq!(since, [Some("b".to_owned()), Some("c".to_owned()), None]);
    }
}
