//! Tells the leader that this agent is away for an upgrade while its pods run. A slow or busy host needs
//! longer for that than a node may be silent.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use xebec_apimachinery::time::rfc3339;
use xebec_client::{ApiError, Cache, Client, Patch};
use xebec_json::json;
use xebec_model::node;
use xebec_model::well_known::{AGENT_RESTART_TIME, AGENT_RESTARTS_UNTIL};

use super::drain_order::DrainOrder;
use crate::clock::Clock;

/// How long the first heartbeat may take to reach the leader.
const HEARTBEAT_DELAY: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub(crate) struct RestartNotice {
    pub(crate) node_name: String,
    pub(crate) client: Client,
    pub(crate) clock: Clock,
}

impl RestartNotice {
    /// Gives the notice when the agent stops. Without a new binary, nothing says that it will return.
    pub(crate) async fn give_at_upgrade(
        self,
        stop: CancellationToken,
        drain_orders: watch::Receiver<Option<DrainOrder>>,
    ) {
        stop.cancelled().await;
        let has_pods = drain_orders.borrow().is_none();
        // The kernel appends " (deleted)" to the path.
        if has_pods && std::env::current_exe().is_ok_and(|path| !path.exists()) {
            self.give().await;
        }
    }

    /// Withdraws the notice once the leader hears this agent.
    pub(crate) async fn withdraw(self, session_opened: impl Future, own_node: Arc<Cache>) {
        session_opened.await;
        while own_node.synced().await {
            sleep(HEARTBEAT_DELAY).await;
            let stored = own_node.get("", &self.node_name);
            let is_given = stored.is_some_and(|stored| stored.annotation(AGENT_RESTARTS_UNTIL).is_some());
            if !is_given || self.annotate(None).await.is_ok() {
                return;
            }
        }
    }

    async fn give(&self) {
        match self.annotate(Some(rfc3339(self.clock.now() + AGENT_RESTART_TIME))).await {
            Ok(()) => tracing::info!("told the masters that this agent restarts"),
            Err(error) => tracing::warn!(%error, "failed to tell the masters that this agent restarts"),
        }
    }

    async fn annotate(&self, until: Option<String>) -> Result<(), ApiError> {
        let patch = Patch::annotations(&json!({AGENT_RESTARTS_UNTIL: until}));
        self.client.patch(node::KIND, "", &self.node_name, &patch).await.map(drop)
    }
}
