//! Gives the data folder the current format and its configured encryption when a master starts.
//!
//! The first encryption needs the feature level, and so a running Raft, but the databases can be copied
//! only while they are closed. So Raft first runs just for the agreement.

use std::io;
use std::os::fd::AsFd as _;
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::runtime::Handle;
use tokio::task::{JoinSet, spawn_blocking};
use tokio_util::sync::CancellationToken;
use xebec_raft::{EncryptionPlan, FeatureLevel, RaftNode, RecordCipher};

use super::{start_replica, transfer_leadership};
use crate::bootstrap::BootstrappedMaster;
use crate::config::MasterConfig;
use crate::error::MasterError;

/// How long the other masters may take to answer. They may be restarting too.
const AGREEMENT_TIMEOUT: Duration = Duration::from_secs(30);

/// Applies the plan, after the other masters have agreed if they must.
pub(super) async fn prepare_folder(
    config: &MasterConfig,
    mut membership: BootstrappedMaster,
    plan: &EncryptionPlan,
    peers: &TcpListener,
    stop: &CancellationToken,
) -> Result<BootstrappedMaster, MasterError> {
    let config = config.clone();
    let plan = plan.clone();
    let stop = stop.child_token();
    let peers = peers.as_fd().try_clone_to_owned().map_err(system_error)?;
    let prepare = move || {
        if let Some(cipher) = plan.present_cipher() {
            xebec_raft::upgrade_folder(&config.data_dir, &config.name, cipher, &mut membership.identity)?;
        }
        if plan.encrypts_plain_folder() {
            // Connections of other masters keep the databases open. They all end with this runtime.
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            let agreement = Box::pin(run_agreement(&config, &membership, peers.into(), &stop));
            let agreed = runtime.map_err(system_error)?.block_on(stop.run_until_cancelled(agreement));
            agreed.ok_or_else(|| MasterError::Stopped("it is shutting down".to_owned()))??;
        }
        plan.apply(&config.name)?;
        Ok(membership)
    };
    spawn_blocking(prepare).await.map_err(|error| system_error(error.into()))?
}

/// Returns once the cluster allows encrypted data folders.
pub(super) async fn require_feature_level(node: &RaftNode) -> Result<(), MasterError> {
    let raised = node.raise_feature_level(FeatureLevel::ENCRYPTION, AGREEMENT_TIMEOUT).await;
    raised.map_err(|error| {
        MasterError::Refused(format!(
            "encryption_provider_config: {error}; until then, start without this setting \
             (if this master was joining, first run `xctl cluster remove-master` for it)"
        ))
    })
}

async fn run_agreement(
    config: &MasterConfig,
    membership: &BootstrappedMaster,
    peers: std::net::TcpListener,
    stop: &CancellationToken,
) -> Result<(), MasterError> {
    let peers = TcpListener::from_std(peers).map_err(system_error)?;
    let mut tasks = JoinSet::new();
    let replica = start_replica(
        config,
        membership,
        RecordCipher::default(),
        peers,
        stop,
        &mut tasks,
        &Handle::current(),
    )
    .await?;
    let agreed = require_feature_level(&replica.node).await;
    transfer_leadership(&replica.node).await;
    replica.node.stop().await;
    agreed
}

fn system_error(error: io::Error) -> MasterError {
    MasterError::Refused(format!("cannot prepare the data folder: {error}"))
}
