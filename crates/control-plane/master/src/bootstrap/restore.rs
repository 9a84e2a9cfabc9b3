//! Founds a cluster from the backup that `xctl cluster restore` staged in the data folder.
//!
//! The cluster keeps its keys, so clients and nodes still trust it. It gets a new id, so it refuses the
//! Raft messages of its old masters. The identity is written last: a start that ends before that has served
//! nobody, and the next one begins again from the archive.

use std::fmt::Display;
use std::time::Duration;

use futures::future::join_all;
use jiff::Timestamp;
use xebec_apiserver::store::decode_entry;
use xebec_cluster_backup::{VerifiedArchive, staging};
use xebec_model::config_map;
use xebec_raft::EncryptionPlan;
use xebec_raft::identity::Identity;
use xebec_state::{Key, State, Transaction};

use super::{earlier_folders, member_from_config, random_id, successor, write_founder_files};
use crate::admin;
use crate::config::MasterConfig;
use crate::error::MasterError;
use crate::pki::{ClusterKeys, PkiFiles, set_cluster_id, stored_cluster_id};
use crate::services::upgrade::UpgradeCountdown;

/// How long another master may take for a TLS handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(2);

/// Turns a staged backup into the data of a cluster's only master. Does nothing without one.
pub(super) async fn found_cluster(
    config: &MasterConfig,
    encryption: &EncryptionPlan,
    files: &PkiFiles,
    now: Timestamp,
) -> Result<(), MasterError> {
    let dir = &config.data_dir;
    if Identity::load(dir, &config.name)?.is_none()
        && let Some(archive) = staging::load(dir).map_err(|error| restore_error(config, error))?
    {
        install_archive(config, encryption, files, archive, now).await?;
    }
    staging::remove(dir).map_err(|error| restore_error(config, error))
}

async fn install_archive(
    config: &MasterConfig,
    encryption: &EncryptionPlan,
    files: &PkiFiles,
    archive: VerifiedArchive,
    now: Timestamp,
) -> Result<(), MasterError> {
    let history =
        staging::read_history(&config.data_dir, &archive).map_err(|error| restore_error(config, error))?;
    let VerifiedArchive { taken_at_us, sealing_key, mut state, .. } = archive;
    let keys = ClusterKeys::load(&state, &sealing_key)?;
    let keys = keys.ok_or_else(|| restore_error(config, "the backup has no CA: restore another one"))?;
    check_no_other_master(config, &state, &keys.server_authority().hash()).await.map_err(|address| {
        let why = format!(
            "a master of the backup's cluster answers at {address}, and the restore would found a second \
             cluster: stop all old masters and restart; to join that master instead, {}",
            xebec_raft::identity::fresh_join_instructions(&config.data_dir)
        );
        restore_error(config, why)
    })?;

    let identity = Identity::new(random_id(), &uuid::Uuid::new_v4().to_string());
    let epoch = revision_bound(state.revision() + 1, taken_at_us, now.as_microsecond());
    earlier_folders::keep_shut_out(config, &sealing_key, taken_at_us, &mut state).await;
    let operations = xebec_volume_operations::plan_restored_state(&state, stored_cluster_id(&state));
    if !operations.is_empty() {
        state.apply(&Transaction { operations, ..Transaction::default() }, 0);
    }
    set_cluster_id(&mut state, &identity.cluster_id, epoch);
    // The feature level stays that of the backup. If its upgrade is unfinished, the way back is open for a new week.
    state.apply(&UpgradeCountdown::cancellation(), 0);
    state = state.renumbered_after(epoch);
    assert!(state.revision() >= epoch, "a master below its own epoch would refuse its own nodes");
    let dir = &config.data_dir;
    let revision = state.revision();
    encryption.apply(&config.name)?;
    let folder = dir.clone();
    let cipher = encryption.cipher();
    let raft_id = identity.raft_id;
    let member = member_from_config(config);
    let seed = move || xebec_raft::seed_databases(&folder, &cipher, raft_id, member, state, history);
    let seeded = tokio::task::spawn_blocking(seed).await.unwrap_or_else(|panic| Err(panic.into()));
    seeded.map_err(|source| MasterError::Io { path: dir.clone(), source })?;
    write_founder_files(config, files, &keys, &sealing_key, now)?;
    admin::issue_kubeconfig(config, std::slice::from_ref(&config.client_address), &keys, now)?;
    successor::unmark_folder(config)?;
    identity.store(dir)?;
    tracing::info!(cluster_id = identity.cluster_id, revision, "founded a cluster from a backup");
    Ok(())
}

/// A revision that no client can have seen yet, given that a cluster writes less than once a microsecond.
///
/// A fixed step would give two restores of one backup the same revisions. The clock is ahead of every
/// earlier restore. The backup's age covers a cluster whose revisions are ahead of the clock.
fn revision_bound(backup_revision: u64, taken_at_us: i64, now_us: i64) -> u64 {
    let age_us = u64::try_from(now_us.saturating_sub(taken_at_us)).unwrap_or_default();
    backup_revision.saturating_add(age_us).max(u64::try_from(now_us).unwrap_or_default())
}

/// A restore must not replace a cluster that works. A master that only waits to join completes no
/// handshake, so it does not count. The error is the address of one that answers.
pub(super) async fn check_no_other_master(
    config: &MasterConfig,
    state: &State,
    ca_hash: &str,
) -> Result<(), String> {
    let old_masters = published_masters(state).unwrap_or_default();
    let others = config.join.iter().chain(&old_masters).filter(|address| **address != config.client_address);
    let probes = others.map(|address| async move {
        let connect = xebec_transport::pinned::connect(address, ca_hash);
        matches!(tokio::time::timeout(HANDSHAKE_TIMEOUT, connect).await, Ok(Ok(_))).then_some(address)
    });
    join_all(probes).await.into_iter().flatten().next().map_or(Ok(()), |address| Err(address.clone()))
}

/// The client addresses of the masters at the time of the backup.
fn published_masters(state: &State) -> Option<Vec<String>> {
    let entry = state.get(&Key::new("configmaps", "kube-system", "masters"))?;
    Some(config_map::DATA.get(&decode_entry(entry)?).get("servers")?.split(',').map(str::to_owned).collect())
}

fn restore_error(config: &MasterConfig, why: impl Display) -> MasterError {
    MasterError::Refused(format!("data_dir = {}: {why}", config.data_dir.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn revision_bound_grows_with_time_and_never_falls_below_the_backup() {
        for (case, revision, now_us, expected) in [
            ("the first restore", 40, 2_000, 2_000),
            ("the same backup again", 40, 3_000, 3_000),
            ("revisions ahead of the clock", 9_000, 2_000, 10_000),
            ("that backup again", 9_000, 3_000, 11_000),
            ("a clock behind the backup", 40, 900, 900),
            ("a clock before 1970", 40, -5, 40),
        ] {
            assert_eq!(revision_bound(revision, 1_000, now_us), expected, "{case}");
        }
    }
}
