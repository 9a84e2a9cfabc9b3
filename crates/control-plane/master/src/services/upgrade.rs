//! The end of an upgrade, which raises the cluster's feature level to that of this release.
//!
//! Until then nothing is stored that the previous release cannot open, so any host can go back. The level rises only
//! while every master and every node runs this release: at an administrator's call, or after the [`UpgradeCountdown`].

mod awaited_hosts;
mod countdown;

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::time::rfc3339;
use xebec_host::wakeups::next_tick;
use xebec_raft::{FeatureLevel, MemberAnswer, MemberStatus, ProposeError, RaftNode};
use xebec_rpc::v1;
use xebec_state::State;

pub(crate) use self::awaited_hosts::AwaitedHosts;
pub(crate) use self::countdown::{CountdownStep, HostReadiness, UpgradeCountdown};
use super::cluster::api_error;
use crate::master::MasterContext;

/// How long all masters may take to agree on the feature level.
const AGREEMENT_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Raises the feature level, unless it is raised already.
///
/// # Errors
/// A host is awaited. The message names it and says what to do.
pub(crate) async fn finish(node: &RaftNode) -> Result<(), ApiError> {
    let conflict = |why: String| ApiError::new(Reason::Conflict, why);
    node.barrier().await.map_err(api_error)?;
    let answers = node.ask_members().await;
    let Some(awaited) = AwaitedHosts::find(&node.state(), &answers) else { return Ok(()) };
    if let Some(refusal) = awaited.refusal() {
        return Err(conflict(refusal));
    }
    let raised = node.raise_feature_level(FeatureLevel::SUPPORTED, AGREEMENT_TIMEOUT).await;
    raised.map_err(|error| conflict(error.to_string()))
}

/// What the cluster's status says. `None` if no upgrade is unfinished.
pub(super) fn describe(
    state: &State,
    answers: &[(MemberStatus, MemberAnswer)],
    now: Timestamp,
) -> Option<v1::UnfinishedUpgrade> {
    let awaited = AwaitedHosts::find(state, answers)?;
    let finishes_at = if awaited.readiness() == HostReadiness::Upgraded {
        // The leader begins a countdown within seconds.
        rfc3339(UpgradeCountdown::read(state).unwrap_or(UpgradeCountdown::new(now)).end())
    } else {
        String::new()
    };
    let awaited_masters = awaited.earlier_masters.into_iter().chain(awaited.silent_masters).collect();
    Some(v1::UnfinishedUpgrade { awaited_masters, awaited_nodes: awaited.earlier_nodes, finishes_at })
}

/// Ends a countdown that is older than this master's upgrade. No leader of this release may have seen the master go
/// back, for example if it is the only one.
pub(crate) async fn cancel_countdown(master: Arc<MasterContext>) {
    while let Err(error) = try_cancel_countdown(&master.node).await {
        tracing::debug!(%error, "failed to cancel the countdown of the upgrade; will retry");
        next_tick(RETRY_INTERVAL).await;
    }
}

async fn try_cancel_countdown(node: &RaftNode) -> Result<(), ProposeError> {
    node.barrier().await?;
    let is_running = UpgradeCountdown::read(&node.state()).is_some();
    if is_running {
        node.propose(&UpgradeCountdown::cancellation()).await?;
    }
    Ok(())
}
