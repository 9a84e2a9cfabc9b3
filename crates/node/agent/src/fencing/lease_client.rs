//! The requests of a node that fences itself. [`xebec_model::fencing`] says why a read renews the lease.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_client::{ApiError, Cache, Client, ListParams, Patch, Reason};
use xebec_json::json;
use xebec_model::fencing::{FENCE_DELAY, fence_delay, needs_lease, renews_lease};
use xebec_model::{node, pod};

use crate::clock::Clock;
use crate::node::start_permit::StartPermit;

#[derive(Clone)]
pub(super) struct LeaseClient {
    pub(super) node_name: String,
    pub(super) client: Client,
    pub(super) pods: Arc<Cache>,
}

/// A read that renews the lease.
pub(super) struct LeaseRenewal {
    pub(super) sent_at: Timestamp,
    pub(super) announced_delay: Option<Duration>,
    /// The pods that need the lease, if they were listed. The cache may still have pods that were replaced.
    pub(super) pods: Option<Vec<Object>>,
}

impl LeaseClient {
    pub(super) async fn renew(&self, clock: &Clock, must_list: bool) -> Result<LeaseRenewal, ApiError> {
        let sent_at = clock.now();

        let node = self.client.get(node::KIND, "", &self.node_name).await?;
        if !renews_lease(&node) {
            return Err(ApiError::new(Reason::Conflict, "the leader counts this node as lost".to_owned()));
        }
        let pods = if must_list { Some(self.list_pods().await?) } else { None };
        Ok(LeaseRenewal { sent_at, announced_delay: fence_delay(&node), pods })
    }

    async fn list_pods(&self) -> Result<Vec<Object>, ApiError> {
        let field_selector = format!("{}={}", pod::spec::NODE_NAME, self.node_name);
        let list =
            self.client.list(pod::KIND, "", &ListParams { field_selector, ..ListParams::default() }).await?;
        Ok(list.items.into_iter().filter(needs_lease).collect())
    }

    /// Announces the delay, or with `None` that the node no longer fences itself.
    pub(super) async fn announce(&self, delay: Option<Duration>) -> Result<(), ApiError> {
        let seconds = delay.map(|delay| delay.as_secs().to_string());
        let patch = Patch::annotations(&json!({FENCE_DELAY: seconds}));
        self.client.patch(node::KIND, "", &self.node_name, &patch).await.map(drop)
    }

    /// Whether the cache has a pod that the permit keeps from starting.
    pub(super) fn has_waiting_pod(&self, permit: &StartPermit) -> bool {
        self.pods.list().iter().any(|pod| !pod.is_terminating() && !permit.allows(pod))
    }
}

/// The permit for the pods of a current list.
pub(super) fn permit_for(pods: &[Object]) -> StartPermit {
    let active = pods.iter().filter(|pod| !pod.is_terminating());
    StartPermit::Listed(active.map(|pod| pod.uid().to_owned()).collect())
}
