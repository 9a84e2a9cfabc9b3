//! Gives the data folder the current format and its configured encryption when a master starts. The databases can be
//! copied only while they are closed, so this comes before Raft.

use tokio::task::spawn_blocking;
use xebec_raft::EncryptionPlan;

use crate::bootstrap::BootstrappedMaster;
use crate::config::MasterConfig;
use crate::error::MasterError;

/// Applies the plan.
pub(super) async fn prepare_folder(
    config: &MasterConfig,
    mut membership: BootstrappedMaster,
    plan: &EncryptionPlan,
) -> Result<BootstrappedMaster, MasterError> {
    let config = config.clone();
    let plan = plan.clone();
    let prepare = move || {
        if let Some(cipher) = plan.present_cipher() {
            xebec_raft::upgrade_folder(&config.data_dir, &config.name, cipher, &mut membership.identity)?;
        }
        plan.apply(&config.name)?;
        Ok(membership)
    };
    let prepared = spawn_blocking(prepare).await;
    prepared.map_err(|error| MasterError::Refused(format!("cannot prepare the data folder: {error}")))?
}
