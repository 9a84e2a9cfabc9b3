//! Ends the forbidden connections that were opened while another program had removed the table.
//!
//! - Those that the kernel tracks are forgotten, so that their packets are judged again.
//! - The kernel picks up an untracked TCP connection at any packet, and takes its sender for the client. The chain
//!   [`PICKUP_CHAIN`] drops such a packet if policies might forbid the opposite direction.
//! - The proxy's connections are not tracked. It checks them itself when it finds a restored table.

use xebec_netlink::conntrack::forget_connections;
use xebec_netlink::nftables::NftSet;
use xebec_netlink::nftables::PacketField::{Destination, Source};
use xebec_netlink::nftables::expression::Expressions;
use xebec_netlink::{NetlinkError, list_host_addresses};
use xebec_network_policy::{NodeRules, PolicyDirection};

use super::policy_chains::in_group;

pub(super) const PICKUP_CHAIN: &str = "pickup";

/// The isolated pods, by the place of their address in a reply. Older kernels cannot use the maps as sets.
pub(super) fn isolated_in_replies(direction: PolicyDirection) -> NftSet<'static> {
    match direction {
        PolicyDirection::Ingress => NftSet { name: "isolated-servers", key: &[Source] },
        PolicyDirection::Egress => NftSet { name: "isolated-clients", key: &[Destination] },
    }
}

pub(super) fn pickup_rules(node: &NodeRules) -> Vec<Expressions> {
    let rule = || Expressions::for_family(node.family);
    let mut rules = Vec::new();
    for direction in PolicyDirection::BOTH {
        let isolated = isolated_in_replies(direction);
        rules.push(rule().lookup(isolated).drop());
        for (_, policy) in node.cluster_policies.iter().filter(|(_, it)| it.rules(direction).is_some()) {
            rules.push(in_group(rule(), isolated.key, node, &policy.subjects).drop());
        }
    }
    rules
}

/// Call this once the rules are in force again. Returns the number of connections.
pub(super) fn forget_forbidden(rules: &NodeRules) -> Result<usize, NetlinkError> {
    let own = list_host_addresses()?;
    forget_connections(rules.family, |connection| {
        let client = connection.client.ip();
        let is_from_node = own.iter().any(|address| address.network.addr() == client);
        !is_from_node && !rules.allows(connection.protocol, client, connection.server)
    })
}
