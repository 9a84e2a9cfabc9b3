//! The addresses of a master's API besides its `client_address`. Each master stores its own, so that nodes learn the
//! external ones, and no node gets a certificate for any.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use xebec_host::wakeups::next_tick;
use xebec_netlink::{NetworkWatch, list_host_addresses};
use xebec_raft::RaftNode;
use xebec_state::{Key, Transaction};

use crate::config::MasterConfig;
use crate::master::MasterContext;
use xebec_apiserver::store::put_json;

const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Keeps the certificate small on a host with very many addresses.
const MAX_HOST_ADDRESSES: usize = 64;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct FurtherAddresses {
    /// The address of the NAT in front of the host.
    pub(crate) external: Option<IpAddr>,
    /// Those of the host's interfaces, if the master listens on them.
    on_host: BTreeSet<IpAddr>,
}

impl FurtherAddresses {
    /// Those of this master, as they are now.
    pub(crate) fn find(config: &MasterConfig) -> Self {
        let mut found = Self { external: config.external_address, on_host: BTreeSet::new() };
        if config.cluster.listen_on_all_addresses == Some(true) {
            let own = config.client_address.parse::<SocketAddr>().ok().map(|address| address.ip());
            let networks = config.cluster.networks();
            let is_further = |address: &IpAddr| {
                Some(*address) != own
                    && !address.is_loopback()
                    && !networks.iter().flatten().any(|it| it.contains(*address))
            };
            let stable = list_host_addresses().unwrap_or_default().into_iter().filter(|it| it.is_stable);
            found
                .on_host
                .extend(stable.map(|it| it.network.addr()).filter(is_further).take(MAX_HOST_ADDRESSES));
        }
        found
    }

    pub(crate) fn stored(node: &RaftNode, raft_id: u64) -> Self {
        node.state()
            .get(&key(raft_id))
            .and_then(|entry| serde_json::from_slice(&entry.value).ok())
            .unwrap_or_default()
    }

    pub(crate) fn into_all(self) -> impl Iterator<Item = IpAddr> {
        self.external.into_iter().chain(self.on_host)
    }
}

/// Sends each change of this master's addresses. Never returns.
pub(crate) async fn follow_host(config: Arc<MasterConfig>, addresses: watch::Sender<FurtherAddresses>) {
    let mut network = NetworkWatch::start_for_addresses();
    loop {
        let current = FurtherAddresses::find(&config);
        if current != *addresses.borrow() {
            tracing::debug!(?current, "the host has new addresses");
            addresses.send_replace(current);
        }
        network.check_due().await;
    }
}

/// Keeps this master's record current. Never returns.
pub(crate) async fn publish(shared: Arc<MasterContext>, addresses: watch::Receiver<FurtherAddresses>) {
    loop {
        let current = addresses.borrow().clone();
        if current != FurtherAddresses::stored(&shared.node, shared.raft_id) {
            let operations = vec![put_json(key(shared.raft_id), &current)];
            if let Err(error) =
                shared.node.propose(&Transaction { operations, ..Transaction::default() }).await
            {
                tracing::debug!(%error, "failed to store this master's addresses; will retry");
            }
        }
        next_tick(CHECK_INTERVAL).await;
    }
}

fn key(raft_id: u64) -> Key {
    Key::new("xebec/master-addresses", "", &raft_id.to_string())
}
