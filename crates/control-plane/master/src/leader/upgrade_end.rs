//! Finishes an upgrade a week after the last host was upgraded, so that no new format waits for a command.
//!
//! The loop reads what the masters and nodes have reported anyway, and writes only when the [`UpgradeCountdown`] begins or
//! ends. Once the upgrade is finished, it never wakes again.

use std::sync::Arc;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use xebec_apimachinery::error::ApiError;
use xebec_host::wakeups::next_tick;
use xebec_raft::{FeatureLevel, RaftNode};
use xebec_state::{Transaction, TransactionReply};

use crate::master::MasterContext;
use crate::pki::check_clock;
use crate::services::cluster::api_error;
use crate::services::upgrade::{self, AwaitedHosts, CountdownStep, HostReadiness, UpgradeCountdown};

const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// Never returns.
pub(super) async fn run(master: Arc<MasterContext>, term: u64) {
    let mut watch = UpgradeWatch::new(term);
    while FeatureLevel::from_state(&master.node.state()) < FeatureLevel::SUPPORTED {
        next_tick(CHECK_INTERVAL).await;
        let now = master.now();
        // A week that began before the clock was set would be over at once.
        if check_clock(now).is_ok()
            && let Err(error) = watch.check(&master.node, now).await
        {
            tracing::debug!(%error, "failed to advance the upgrade; will retry");
        }
    }
    std::future::pending().await
}

/// What one leader has seen of an unfinished upgrade.
pub(crate) struct UpgradeWatch {
    term: u64,
    /// Since when it has seen all hosts upgraded, without a break.
    upgraded_since: Option<Timestamp>,
}

impl UpgradeWatch {
    pub(crate) fn new(term: u64) -> Self {
        Self { term, upgraded_since: None }
    }

    /// Looks at the hosts, and takes the step that is due.
    pub(crate) async fn check(&mut self, node: &RaftNode, now: Timestamp) -> Result<(), ApiError> {
        match self.decide(node, now) {
            CountdownStep::Wait => {}
            CountdownStep::Begin => {
                let countdown = UpgradeCountdown::new(now);
                if self.write(node, countdown.to_transaction()).await? {
                    tracing::info!(at = %countdown.end(), "all hosts are upgraded; the upgrade will finish by itself");
                }
            }
            CountdownStep::Cancel => {
                if self.write(node, UpgradeCountdown::cancellation()).await? {
                    tracing::info!("a host runs an earlier release; the upgrade waits for it");
                }
            }
            CountdownStep::Finish => upgrade::finish(node).await?,
        }
        Ok(())
    }

    fn decide(&mut self, node: &RaftNode, now: Timestamp) -> CountdownStep {
        let state = node.state();
        let Some(awaited) = AwaitedHosts::find(&state, &node.recent_answers()) else {
            return CountdownStep::Wait;
        };
        let hosts = awaited.readiness();
        self.upgraded_since =
            if hosts == HostReadiness::Upgraded { self.upgraded_since.or(Some(now)) } else { None };
        let upgraded_for =
            self.upgraded_since.map_or(SignedDuration::ZERO, |since| now.duration_since(since));
        CountdownStep::decide(UpgradeCountdown::read(&state), hosts, upgraded_for, now)
    }

    /// Returns whether this master still led.
    async fn write(&self, node: &RaftNode, transaction: Transaction) -> Result<bool, ApiError> {
        let fenced = Transaction { fence: Some(self.term), ..transaction };
        let reply = node.propose(&fenced).await.map_err(api_error)?;
        Ok(matches!(reply, TransactionReply::Applied { .. }))
    }
}
