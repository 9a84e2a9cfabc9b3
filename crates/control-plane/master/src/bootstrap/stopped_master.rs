//! What an operator does with the folder of a stopped master: back it up, or go on with it alone. Both take the
//! folder's lock, so neither works beside a running master.

use std::fs;

use futures::future::BoxFuture;
use xebec_apiserver::clock::{Clock as _, SystemClock};
use xebec_cluster_backup::{BackupContent, staging};
use xebec_raft::identity::{self, Identity};
use xebec_raft::{EncryptionPlan, RecordCipher, StoppedState};

use super::file_check::damaged_sealing_key;
use super::removed_error;
use super::restore::check_no_other_master;
use crate::config::MasterConfig;
use crate::error::MasterError;
use crate::pki::{ClusterKeys, PkiFiles};

/// Which of a master's data to use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DataSource {
    /// Every write that the master has.
    StateAndLog,
    /// All but the writes of the last five seconds, for a master whose log is damaged.
    StateOnly,
}

/// The content of a backup of a stopped master.
///
/// # Errors
/// If the master runs, or its folder cannot be read.
pub fn read_stopped_master(
    config: &MasterConfig,
    source: DataSource,
) -> BoxFuture<'_, Result<BackupContent, MasterError>> {
    Box::pin(async move { read_content(config, source).await.map(|(content, _)| content) })
}

/// Prepares a stopped master to found a cluster of one with its own data, as after a restore. Returns the number
/// of objects.
///
/// # Errors
/// If another master answers, or the folder cannot be used. Its data is intact then.
pub fn recover(config: &MasterConfig, source: DataSource) -> BoxFuture<'_, Result<usize, MasterError>> {
    Box::pin(async move {
        let (content, keys) = read_content(config, source).await?;
        check_no_other_master(config, &content.state, &keys.server_authority().hash()).await.map_err(
            |address| {
                MasterError::Refused(format!(
                    "a master of this cluster answers at {address}: stop all masters first, and \
                 recover the one with the newest data"
                ))
            },
        )?;
        let dir = &config.data_dir;
        let objects = content.state.object_count();
        staging::store_beside_data(dir, content)
            .map_err(|error| MasterError::Refused(format!("{}: {error}", dir.display())))?;
        // With the identity, a start would discard the archive. Without it, the archive replaces the databases.
        let path = dir.join(identity::FILE);
        fs::remove_file(&path)
            .and_then(|()| xebec_files::sync_folder(dir))
            .map_err(|source| MasterError::Io { path, source })?;
        Ok(objects)
    })
}

async fn read_content(
    config: &MasterConfig,
    source: DataSource,
) -> Result<(BackupContent, ClusterKeys), MasterError> {
    let dir = &config.data_dir;
    let name = &config.name;
    let (identity, cipher) = open_folder(config).await?;
    let StoppedState { state, history } = match source {
        DataSource::StateOnly => xebec_raft::read_state_without_log(dir, name, &cipher)?,
        DataSource::StateAndLog => xebec_raft::read_stopped_state(dir, name, &cipher, &identity)?,
    };
    let sealing_key = PkiFiles::open(dir)?.read_sealing_key()?;
    let keys = ClusterKeys::load(&state, &sealing_key).map_err(|error| damaged_sealing_key(config, error))?;
    let keys =
        keys.ok_or_else(|| MasterError::Refused(format!("{} has no objects of a cluster", dir.display())))?;
    Ok((BackupContent { taken_at_us: SystemClock.now().as_microsecond(), sealing_key, state, history }, keys))
}

async fn open_folder(config: &MasterConfig) -> Result<(Identity, RecordCipher), MasterError> {
    let dir = &config.data_dir;
    let no_data = || MasterError::Refused(format!("data_dir = {} has no master's data", dir.display()));
    let identity = Identity::load(dir, &config.name)?.ok_or_else(no_data)?;
    if identity.removed {
        return Err(removed_error(config));
    }
    let plan = EncryptionPlan::new(dir, config.encryption_provider_config.as_deref()).await?;
    Ok((identity, plan.present_cipher().ok_or_else(no_data)?.clone()))
}
