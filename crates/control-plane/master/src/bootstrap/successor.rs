//! Stops a master whose cluster was replaced by a restore or a recovery.
//!
//! The successor refuses this master's Raft messages, so it looks like a silent member. This master therefore asks
//! the client port of each silent member for its [epoch](xebec_transport::epoch). The certificate of that port proves the
//! common origin, and outlasts a rotation of the keys.
//!
//! A successor never calls the old masters itself. A backup that is restored for a trial must not stop them.

use std::time::Duration;

use futures::future::join_all;
use tokio::time::timeout;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;
use xebec_host::wakeups::next_tick;
use xebec_raft::{MemberAnswer, RaftNode};
use xebec_transport::epoch::epoch_in;

use crate::config::MasterConfig;
use crate::error::MasterError;
use crate::master::MasterContext;
use crate::pki::ClusterKeys;

/// The file in the data folder with the successor's address. It keeps old masters from forming a majority later,
/// while the successor is down.
const REPLACED_FILE: &str = "replaced";
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the error to exit with, once a successor answers.
pub(crate) async fn wait_until_replaced(shared: &MasterContext) -> MasterError {
    loop {
        next_tick(CHECK_INTERVAL).await;
        if let Err(error) = check_members(&shared.config, &shared.node, &shared.keys()).await {
            return error;
        }
    }
}

/// Fails, and marks the data folder, if a member now belongs to a successor.
pub(crate) async fn check_members(
    config: &MasterConfig,
    node: &RaftNode,
    keys: &ClusterKeys,
) -> Result<(), MasterError> {
    let ca_hash = &keys.server_authority().hash();
    let mut probes = Vec::new();
    for (status, answer) in node.recent_answers() {
        if answer == MemberAnswer::Silent {
            let address = status.member.client_address;
            probes.push(async move {
                let epoch = timeout(ANSWER_TIMEOUT, ask_epoch(&address, ca_hash)).await.ok()??;
                (epoch > node.state().revision()).then_some(address)
            });
        }
    }
    let Some(successor) = join_all(probes).await.into_iter().flatten().next() else { return Ok(()) };
    if let Err(error) = xebec_files::write_durably(&config.data_dir.join(REPLACED_FILE), successor.as_bytes())
    {
        tracing::warn!(%error, "failed to record that this master was replaced");
    }
    Err(MasterError::Replaced { successor, data_dir: config.data_dir.clone() })
}

async fn ask_epoch(address: &str, ca_hash: &str) -> Option<u64> {
    let channel = xebec_transport::pinned::connect(address, ca_hash).await.ok()?;
    let response = HealthClient::new(channel).check(HealthCheckRequest::default()).await.ok()?;
    Some(epoch_in(response.metadata().as_ref()))
}

/// Fails if this master has met a successor in an earlier run.
pub(super) fn check_folder(config: &MasterConfig) -> Result<(), MasterError> {
    let path = config.data_dir.join(REPLACED_FILE);
    match xebec_files::if_found(std::fs::read_to_string(&path)) {
        Ok(None) => Ok(()),
        Ok(Some(successor)) => Err(MasterError::Replaced { successor, data_dir: config.data_dir.clone() }),
        Err(source) => Err(MasterError::Io { path, source }),
    }
}

/// Removes the mark from a folder that founds a still later cluster.
pub(super) fn unmark_folder(config: &MasterConfig) -> Result<(), MasterError> {
    let path = config.data_dir.join(REPLACED_FILE);
    xebec_files::if_found(std::fs::remove_file(&path))
        .map(drop)
        .map_err(|source| MasterError::Io { path, source })
}
