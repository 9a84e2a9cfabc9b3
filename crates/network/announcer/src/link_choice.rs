//! Chooses the interface on which an address is announced.

use std::net::{IpAddr, UdpSocket};
use std::path::Path;

use xebec_apimachinery::ip::IpFamily;
use xebec_netlink::InterfaceAddress;

/// Of two interfaces in the address's network, the first field that differs decides.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct LinkSuitability {
    has_neighbors: bool,
    is_wired: bool,
    prefix_length: u8,
    /// The host's own packets for the address leave here.
    has_best_route: bool,
}

/// `None` if no interface is in the address's network.
pub(crate) fn choose(own: &[InterfaceAddress], address: IpAddr) -> Option<&InterfaceAddress> {
    let candidates = Vec::from_iter(own.iter().filter(|it| it.network.contains(&address)));
    if candidates.len() < 2 {
        return candidates.first().copied();
    }
    let source = source_for(address);
    candidates.into_iter().max_by_key(|it| LinkSuitability {
        has_neighbors: it.has_neighbors,
        is_wired: !Path::new("/sys/class/net").join(&it.interface).join("phy80211").exists(),
        prefix_length: it.network.prefix_len(),
        has_best_route: Some(it.network.addr()) == source,
    })
}

/// Connecting a UDP socket sends nothing.
fn source_for(address: IpAddr) -> Option<IpAddr> {
    let socket = UdpSocket::bind((IpFamily::of(address).unspecified(), 0)).ok()?;
    socket.connect((address, 9)).ok()?;
    Some(socket.local_addr().ok()?.ip())
}
