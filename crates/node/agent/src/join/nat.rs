//! Finds out at the join whether NAT is between the node and the cluster. A node that has joined never changes its mind by itself.

use std::net::IpAddr;

use xebec_netlink::list_host_addresses;

use super::pki::NodePki;
use crate::config::AgentConfig;
use crate::error::AgentError;

/// Has the public address of the NAT.
const NAT_FILE: &str = "nat-address";

/// Takes the address from which the master saw the node.
pub(super) fn record(config: &AgentConfig, pki: &NodePki, observed: &str) -> Result<(), AgentError> {
    let Ok(observed) = observed.parse::<IpAddr>() else { return Ok(()) };
    let is_foreign =
        list_host_addresses().is_ok_and(|own| own.iter().all(|it| it.network.addr() != observed));
    if !is_foreign || observed == config.address || observed.is_loopback() {
        return Ok(());
    }
    tracing::info!(%observed, "this node is behind NAT; if others can reach it, set network.behind_nat = false");
    pki.write(NAT_FILE, observed.to_string().as_bytes())
}

/// Names the NAT that the node is behind. Nodes behind the same one reach each other.
pub(crate) fn site(config: &AgentConfig, pki: &NodePki) -> Option<String> {
    match config.network.behind_nat {
        Some(is_behind_nat) => is_behind_nat.then(|| config.name.clone()),
        None => String::from_utf8(pki.read(NAT_FILE).ok()?).ok(),
    }
}
