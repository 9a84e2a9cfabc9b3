//! The rules that give a UDP reply the port of its Service.
//!
//! A socket with that port would collide with a program of the host that binds it on all addresses. So a reply's
//! socket has any port, and names the right one in its priority:
//!
//! ```text
//! output   udp sport set meta priority map @replyports meta priority set 0
//! ```

use std::collections::BTreeSet;

use xebec_apimachinery::ip::IpFamily;
use xebec_netlink::nftables::PacketField::Priority;
use xebec_netlink::nftables::expression::{Header, Meta, R0};
use xebec_netlink::nftables::matches::{UDP, packet_too_big, to_local_address, transport};
use xebec_netlink::nftables::{NftSet, NftTransaction, PACKET_MARK};
use xebec_service_routes::Protocol;

use super::delivery::{BEFORE_ROUTING, MAKE_LOCAL};
use super::rules::OUTPUT;
use super::{ChainRule, EXTERNAL_HOSTS, SetElements};

pub(super) const REPLY_PORTS: NftSet = NftSet { name: "replyports", key: &[Priority] };

const UDP_CHECKSUM_OFFSET: u32 = 6;

/// The priority of a socket that replies from this port. Only a privileged process can set one so high.
pub(crate) fn reply_priority(port: u16) -> u32 {
    0x7865_0000 | u32::from(port)
}

pub(super) fn rules(family: IpFamily) -> Vec<ChainRule> {
    let port = transport(family, UDP).load_from_map(REPLY_PORTS);
    let rewritten = port.set_payload(Header::Transport, 0, 2, Some(UDP_CHECKSUM_OFFSET));
    let mut rules = vec![(OUTPUT, rewritten.load(R0, &[0; 4]).set_meta(Meta::Priority))];
    if family == IpFamily::V6 {
        // A router's message about a reply has neither a socket nor a tracked connection, and must get in anyway.
        let too_big = packet_too_big().belongs_to_no_connection();
        for about_reply in [to_local_address(too_big.clone()), too_big.lookup(EXTERNAL_HOSTS)] {
            rules.push((BEFORE_ROUTING, about_reply.notrack().add_mark(PACKET_MARK).goto(MAKE_LOCAL)));
        }
    }
    rules
}

/// Changes the map from the ports of one content of the sets to those of another.
pub(super) fn update(transaction: &mut NftTransaction<'_>, from: &SetElements, to: &SetElements) {
    let key = |port: u16| reply_priority(port).to_ne_bytes().to_vec();
    let old = udp_ports(from);
    let new = udp_ports(to);
    transaction.delete_elements(REPLY_PORTS.name, &Vec::from_iter(old.difference(&new).copied().map(key)));
    transaction.add_ports(REPLY_PORTS.name, &Vec::from_iter(new.difference(&old).copied()), key);
}

fn udp_ports(elements: &SetElements) -> BTreeSet<u16> {
    let addresses = elements.services.iter().chain(&elements.external).chain(&elements.peer_addresses);
    let on_all_addresses = elements.node_ports.iter().chain(&elements.peer_ports).copied();
    let ports = addresses.map(|(protocol, address)| (*protocol, address.port())).chain(on_all_addresses);
    ports.filter(|(protocol, _)| *protocol == Protocol::Udp).map(|(_, port)| port).collect()
}
