//! What `xebec rotate-keys` asks of the master on its host. The masters carry a rotation on without the command.

use std::time::Duration;

use futures::future::BoxFuture;
use tokio::time::{Instant, sleep};
use xebec_raft::proto::v1::{GetRotationRequest, RetireOldCaRequest, RotateKeysRequest, RotationStatus};

use super::local_master::{LocalMaster, call_error};
use crate::config::MasterConfig;
use crate::error::MasterError;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long the master may be silent while a rotation is watched.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(30);

/// Begins a rotation unless one is in progress, and waits for its end. `report` gets each change of its progress.
/// Returns what is left to do.
///
/// # Errors
/// The rotation is refused, or the master of this configuration does not run on this host.
pub fn rotate_keys(
    config: &MasterConfig,
    overlap: Duration,
    report: fn(&str),
) -> BoxFuture<'_, Result<Vec<String>, MasterError>> {
    Box::pin(async move {
        let LocalMaster { mut client, envelope } = LocalMaster::connect(config).await?;
        let overlap_seconds = u32::try_from(overlap.as_secs()).unwrap_or(u32::MAX);
        let begun = client.rotate_keys(RotateKeysRequest { envelope, overlap_seconds }).await;
        begun.map_err(|status| call_error(config, &status))?;
        let mut reported = String::new();
        let mut answered_at = Instant::now();
        loop {
            match ask_status(config).await {
                Ok(status) if status.progress.is_empty() => return Ok(status.advice),
                Ok(status) => {
                    if status.progress != reported {
                        report(&status.progress);
                    }
                    reported = status.progress;
                    answered_at = Instant::now();
                }
                Err(error) if answered_at.elapsed() > SILENCE_TIMEOUT => return Err(error),
                Err(_) => {}
            }
            sleep(POLL_INTERVAL).await;
        }
    })
}

/// Connects anew each time, because the rotation replaces the files with which this process authenticates.
async fn ask_status(config: &MasterConfig) -> Result<RotationStatus, MasterError> {
    let LocalMaster { mut client, envelope } = LocalMaster::connect(config).await?;
    let status = client.get_rotation(GetRotationRequest { envelope }).await;
    Ok(status.map_err(|status| call_error(config, &status))?.into_inner())
}

/// Makes the masters present certificates of the newest CA.
///
/// # Errors
/// Without `force`, if nodes or pods may trust only the old one.
pub fn retire_old_ca(config: &MasterConfig, force: bool) -> BoxFuture<'_, Result<(), MasterError>> {
    Box::pin(async move {
        let LocalMaster { mut client, envelope } = LocalMaster::connect(config).await?;
        let retired = client.retire_old_ca(RetireOldCaRequest { envelope, force }).await;
        retired.map(drop).map_err(|status| call_error(config, &status))
    })
}
