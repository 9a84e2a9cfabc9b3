//! Configures a WireGuard device of the kernel.
//!
//! The numbers are from `linux/wireguard.h` and `linux/genetlink.h`.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;

use ipnet::IpNet;
use nix::libc::NETLINK_GENERIC;
use xebec_apimachinery::ip::{IpFamily, octets};

use crate::message::{Attributes, MessageBatch, NetlinkError, family_number};

/// How often a node sends to an idle peer. It is shorter than NAT remembers a flow.
pub const KEEPALIVE_SECONDS: u16 = 20;

const CONTROLLER: u16 = 0x10;
const GET_FAMILY: [u8; 4] = [3, 1, 0, 0];
const SET_DEVICE: [u8; 4] = [1, 1, 0, 0];
const REPLACE_PEERS: u32 = 1;
const REMOVE_PEER: u32 = 1;
const REPLACE_RANGES: u32 = 2;
/// An attribute must be shorter than 64 KiB.
const RANGES_PER_MESSAGE: usize = 1000;

/// Peers by their public keys.
pub type WireGuardPeers = BTreeMap<[u8; 32], WireGuardPeer>;

/// The other end of a tunnel.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WireGuardPeer {
    /// Without one, the peer must call first.
    pub endpoint: Option<SocketAddr>,
    /// The destinations that are sent to it, and the sources that are accepted from it.
    pub ranges: Vec<IpNet>,
}

/// Gives a device its key and port, and removes all peers.
///
/// # Errors
/// The kernel refused, for example because the port is in use.
pub fn reset_device(index: u32, private_key: &[u8; 32], port: u16) -> Result<(), NetlinkError> {
    let device = Attributes::default().ne32(1, index).bytes(3, private_key).ne32(5, REPLACE_PEERS);
    send(find_family()?, &device.bytes(6, &port.to_ne_bytes()))
}

/// Writes the difference. A peer that stays keeps its session.
///
/// # Errors
/// The kernel refused a change.
pub fn change_peers(index: u32, old: &WireGuardPeers, new: &WireGuardPeers) -> Result<(), NetlinkError> {
    let family = find_family()?;
    let set_peer = |peer: Attributes| {
        send(family, &Attributes::default().ne32(1, index).nested(8, &Attributes::default().nested(0, &peer)))
    };
    for key in old.keys().filter(|key| !new.contains_key(*key)) {
        set_peer(Attributes::default().bytes(1, key).ne32(3, REMOVE_PEER))?;
    }
    for (key, peer) in new.iter().filter(|(key, peer)| old.get(*key) != Some(peer)) {
        let mut settings = Attributes::default().bytes(1, key).bytes(5, &KEEPALIVE_SECONDS.to_ne_bytes());
        if let Some(endpoint) = peer.endpoint {
            settings = settings.bytes(4, &to_sockaddr(endpoint));
        }
        for (part, ranges) in peer.ranges.chunks(RANGES_PER_MESSAGE).enumerate() {
            let list = ranges
                .iter()
                .fold(Attributes::default(), |list, range| list.nested(0, &allowed_range(*range)));
            set_peer(settings.clone().ne32(3, if part == 0 { REPLACE_RANGES } else { 0 }).nested(9, &list))?;
        }
    }
    Ok(())
}

fn find_family() -> Result<u16, NetlinkError> {
    let all = MessageBatch::dump(
        NETLINK_GENERIC,
        "list netlink families",
        CONTROLLER,
        &GET_FAMILY,
        &Attributes::default(),
    )?;
    let id = all
        .iter()
        .find(|family| family.find_text(2) == Some("wireguard"))
        .and_then(|family| family.find_array(1));
    Ok(u16::from_ne_bytes(id.ok_or_else(|| io::Error::other("the kernel has no WireGuard"))?))
}

fn send(family: u16, device: &Attributes) -> Result<(), NetlinkError> {
    let mut messages = MessageBatch::default();
    messages.add("configure WireGuard", family, 0, &SET_DEVICE, device);
    messages.send(NETLINK_GENERIC)
}

fn allowed_range(range: IpNet) -> Attributes {
    let family = u16::from(family_number(IpFamily::of(range.addr()))).to_ne_bytes();
    Attributes::default().bytes(1, &family).bytes(2, &octets(range.network())).bytes(3, &[range.prefix_len()])
}

fn to_sockaddr(address: SocketAddr) -> Vec<u8> {
    let family = IpFamily::of(address.ip());
    let (before, after): (&[u8], &[u8]) = family.pick((&[], &[0; 8]), (&[0; 4], &[0; 4]));
    [
        &u16::from(family_number(family)).to_ne_bytes(),
        &address.port().to_be_bytes(),
        before,
        &octets(address.ip()),
        after,
    ]
    .concat()
}
