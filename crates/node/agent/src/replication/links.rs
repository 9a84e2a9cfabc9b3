//! Finds the addresses and the secret of a copy's connection. Pure.
//!
//! Two nodes whose pods talk through WireGuard use their addresses on that device. Others use those of their Nodes.

use std::net::{IpAddr, SocketAddr};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use ipnet::IpNet;
use xebec_apimachinery::object::Object;
use xebec_model::node::spec::POD_CIDRS;
use xebec_runtime::{NodeNetwork, VolumeLink, WireGuardKey};
use xebec_volume_records::replication::CopyMember;

use crate::node::addresses::internal_ips;
use crate::replicated_devices::CopyIdentity;

/// `None` until both nodes have an address, in one IP family, and the peer has a port.
pub(super) fn plan_link(
    network: &NodeNetwork,
    own_port: u16,
    peer_node: &Object,
    peer_port: u16,
) -> Option<VolumeLink> {
    let (own, peer) = find_addresses(network, peer_node)?;
    let link = VolumeLink { own: SocketAddr::new(own, own_port), peer: SocketAddr::new(peer, peer_port) };
    (peer_port != 0 && own.is_ipv4() == peer.is_ipv4()).then_some(link)
}

fn find_addresses(network: &NodeNetwork, peer_node: &Object) -> Option<(IpAddr, IpAddr)> {
    // A node without a range would seem to need no encryption.
    let own_range: IpNet = network.pod_cidrs.first()?.parse().ok()?;
    let peer_cidr = POD_CIDRS.get(peer_node).next()?;
    network.peers.iter().find(|(cidr, _)| cidr == peer_cidr)?;
    let peer_range: IpNet = peer_cidr.parse().ok()?;
    if network.wireguard.as_ref().is_some_and(|it| it.ranges.contains(&peer_range)) {
        return Some((own_range.network(), peer_range.network()));
    }
    network.address.zip(internal_ips(peer_node).next())
}

pub(super) fn public_key(identity: &CopyIdentity) -> String {
    BASE64.encode(WireGuardKey(identity.private_key).public_key())
}

/// The peer derives the same one.
pub(super) fn derive_secret(identity: &CopyIdentity, peer: &CopyMember) -> Option<String> {
    let peer_key = BASE64.decode(&peer.key).ok()?.try_into().ok()?;
    Some(BASE64.encode(WireGuardKey(identity.private_key).shared_secret(peer_key)))
}

#[cfg(test)]
mod tests {
    use xebec_json::json;
    use xebec_runtime::WireGuardNetwork;

    use super::*;

    #[test]
    fn a_link_takes_the_encrypted_way_if_the_pods_do() {
        let peer = Object::from_typed(&json!({"spec": {"podCIDRs": ["10.42.2.0/24"]},
            "status": {"addresses": [{"type": "InternalIP", "address": "192.0.2.2"}]}}));
        let describe = |network: &NodeNetwork| {
            plan_link(network, 17000, &peer, 17001).map(|link| format!("{} {}", link.own, link.peer))
        };
        let mut network = NodeNetwork {
            pod_cidrs: vec!["10.42.1.0/24".to_owned()],
            address: "192.0.2.1".parse().ok(),
            ..NodeNetwork::default()
        };
        assert_eq!(describe(&network), None, "the way to the peer is not known yet");
        network.peers.push(("10.42.2.0/24".to_owned(), [192, 0, 2, 2].into()));
        assert_eq!(describe(&network).as_deref(), Some("192.0.2.1:17000 192.0.2.2:17001"));
        let ranges = ["10.42.2.0/24".parse().expect("a range")].into();
        network.wireguard = Some(WireGuardNetwork { key: WireGuardKey([1; 32]), ranges, peers: [].into() });
        assert_eq!(describe(&network).as_deref(), Some("10.42.1.0:17000 10.42.2.0:17001"));
    }
}
