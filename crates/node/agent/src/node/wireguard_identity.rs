//! Publishes the node's WireGuard key in its Node, while any node needs WireGuard. Only the node itself may write there.
//!
//! The private key exists only in memory. Each start of the agent makes a new one, and so does each week.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};
use xebec_apimachinery::object::Object;
use xebec_client::{Cache, Client, Patch};
use xebec_json::json;
use xebec_model::node;
use xebec_runtime::WireGuardKey;

use crate::join::external_masters::ExternalMasters;

const ANNOTATION: &str = "xebec.io/wireguard";
const KEY_LIFETIME: Duration = Duration::from_secs(7 * 24 * 3600);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// What a node tells the others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct WireGuardIdentity {
    public_key: String,
    /// It talks to no node in another way.
    pub(super) encrypts_all: bool,
    /// The NAT that it is behind.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) nat: Option<String>,
}

impl WireGuardIdentity {
    pub(super) fn from_node(node: &Object) -> Option<Self> {
        serde_json::from_str(node.annotation(ANNOTATION)?).ok()
    }

    pub(super) fn key(&self) -> Option<[u8; 32]> {
        STANDARD.decode(&self.public_key).ok()?.try_into().ok()
    }

    fn needs_wireguard(&self) -> bool {
        self.encrypts_all || self.nat.is_some()
    }
}

pub(crate) struct IdentityPublisher {
    pub(crate) node_name: String,
    pub(crate) client: Client,
    pub(crate) nodes: Arc<Cache>,
    pub(crate) nat: Option<String>,
    /// A node outside the masters' network counts as behind a NAT of its own, because it must call the others.
    pub(crate) external_masters: watch::Receiver<Option<ExternalMasters>>,
    /// The cluster's setting. Until a master has sent it, the Node's stays.
    pub(crate) encrypts_all: watch::Receiver<Option<bool>>,
    pub(crate) key: watch::Sender<WireGuardKey>,
}

pub(crate) fn new_key() -> WireGuardKey {
    WireGuardKey(rand::random())
}

impl IdentityPublisher {
    /// Never returns.
    pub(crate) async fn run(mut self) {
        let mut key = self.key.borrow().clone();
        let mut expires_at = Instant::now() + KEY_LIFETIME;
        loop {
            let mut changes = self.nodes.changes();
            if let Err(error) = self.publish(&key).await {
                tracing::warn!(%error, "cannot publish the WireGuard key; retrying");
                sleep(RETRY_INTERVAL).await;
                continue;
            }
            // The old key serves until the others can know the new one.
            self.key.send_if_modified(|used| std::mem::replace(used, key.clone()) != key);
            tokio::select! {
                _ = changes.recv() => {}
                Ok(()) = self.encrypts_all.changed() => {}
                Ok(()) = self.external_masters.changed() => {}
                () = sleep_until(expires_at) => (key, expires_at) = (new_key(), Instant::now() + KEY_LIFETIME),
            }
        }
    }

    async fn publish(&self, key: &WireGuardKey) -> Result<(), xebec_client::ApiError> {
        let Some(own) = self.nodes.get("", &self.node_name) else { return Ok(()) };
        let stored = WireGuardIdentity::from_node(&own);
        let encrypts_all =
            self.encrypts_all.borrow().unwrap_or(stored.as_ref().is_some_and(|it| it.encrypts_all));
        let own_nat = match &*self.external_masters.borrow() {
            Some(masters) => masters.is_node_outside().then(|| self.node_name.clone()),
            None => stored.as_ref().and_then(|it| it.nat.clone()),
        };
        let identity =
            WireGuardIdentity { encrypts_all, nat: self.nat.clone().or(own_nat), public_key: String::new() };
        let is_needed = identity.needs_wireguard()
            || self
                .nodes
                .list()
                .iter()
                .filter_map(|node| WireGuardIdentity::from_node(node))
                .any(|it| it.needs_wireguard());
        let identity = is_needed
            .then(|| WireGuardIdentity { public_key: STANDARD.encode(key.public_key()), ..identity });
        if identity == stored {
            return Ok(());
        }
        let text = identity.map(|identity| json!(identity).to_string());
        let patch = Patch::annotations(&json!({ANNOTATION: text}));
        self.client.patch(node::KIND, "", &self.node_name, &patch).await.map(drop)
    }
}
