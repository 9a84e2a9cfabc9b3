//! Reads and deletes the host's network interfaces.

use std::collections::BTreeMap;
use std::net::IpAddr;

use futures::TryStreamExt;
use ipnet::IpNet;
use netlink_packet_route::address::AddressFlags;
use netlink_packet_route::link::{
    InfoData, InfoKind, InfoVxlan, LinkAttribute, LinkFlags, LinkInfo, LinkMessage,
};
use rtnetlink::{AddressMessageBuilder, Handle, NeighbourMessageBuilder};

use super::{dump, ignore_errno, network_error};
use crate::RuntimeError;

/// The name of the tunnel device.
pub(super) const TUNNEL_NAME: &str = "xebec.vxlan";
pub(super) const WIREGUARD_NAME: &str = "xebec.wg";
/// How the names of the host ends of pods' links start.
pub const POD_LINK_PREFIX: &str = "xbc";
/// The number of hexadecimal digits that follow.
pub(super) const POD_LINK_DIGITS: usize = 11;

/// The interfaces by their index.
pub(super) type HostLinks = BTreeMap<u32, HostLink>;

/// An interface.
#[derive(Default)]
pub(super) struct HostLink {
    pub(super) name: String,
    pub(super) mac: Vec<u8>,
    pub(super) mtu: u32,
    pub(super) is_up: bool,
    /// How often the link has got its carrier. A veth gets it when the second end comes up.
    pub(super) carrier_gains: u32,
    pub(super) is_loopback: bool,
    /// Whether it is a WireGuard device of the kernel.
    pub(super) is_wireguard: bool,
    /// The source address of a VXLAN device.
    pub(super) tunnel_source: Option<IpAddr>,
}

impl HostLink {
    fn parse(message: LinkMessage) -> Self {
        let flags = message.header.flags;
        let is_up = flags.contains(LinkFlags::Up);
        let is_loopback = flags.contains(LinkFlags::Loopback);
        let mut link = Self { is_up, is_loopback, ..Self::default() };
        for attribute in message.attributes {
            match attribute {
                LinkAttribute::IfName(name) => link.name = name,
                LinkAttribute::Address(mac) => link.mac = mac,
                LinkAttribute::Mtu(mtu) => link.mtu = mtu,
                LinkAttribute::CarrierUpCount(count) => link.carrier_gains = count,
                LinkAttribute::LinkInfo(infos) => {
                    link.tunnel_source = infos.iter().find_map(tunnel_source);
                    link.is_wireguard = infos.contains(&LinkInfo::Kind(InfoKind::Wireguard));
                }
                _ => {}
            }
        }
        link
    }

    pub(super) fn leads_to_pods(&self) -> bool {
        is_cluster_interface(&self.name)
    }
}

/// Whether this runtime made the interface.
#[must_use]
pub fn is_cluster_interface(name: &str) -> bool {
    let is_hash =
        |text: &str| text.len() == POD_LINK_DIGITS && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    [TUNNEL_NAME, WIREGUARD_NAME].contains(&name) || name.strip_prefix(POD_LINK_PREFIX).is_some_and(is_hash)
}

fn tunnel_source(info: &LinkInfo) -> Option<IpAddr> {
    let LinkInfo::Data(InfoData::Vxlan(settings)) = info else { return None };
    settings.iter().find_map(|setting| match setting {
        InfoVxlan::Local(address) => Some((*address).into()),
        InfoVxlan::Local6(address) => Some((*address).into()),
        _ => None,
    })
}

pub(super) async fn list() -> Result<HostLinks, RuntimeError> {
    let links = dump("listing interfaces", |handle| handle.link().dump().execute()).await?;
    Ok(links.into_iter().map(|link| (link.header.index, HostLink::parse(link))).collect())
}

/// Finds an interface and its index.
pub(super) fn find<'a>(links: &'a HostLinks, name: &str) -> Option<(u32, &'a HostLink)> {
    links.iter().find(|(_, link)| link.name == name).map(|(index, link)| (*index, link))
}

/// Asks the kernel for the index of a new interface.
pub(super) fn index_by_name(name: &str) -> Result<u32, RuntimeError> {
    nix::net::if_::if_nametoindex(name)
        .map_err(|error| RuntimeError::Network(format!("finding {name}: {error}")))
}

/// Gives an interface a single address that is usable at once, unless it has it.
pub(super) async fn add_address(
    handle: &Handle,
    index: u32,
    address: IpAddr,
) -> Result<(), rtnetlink::Error> {
    let prefix = IpNet::from(address).prefix_len();
    let mut message = AddressMessageBuilder::<IpAddr>::new().ifindex(index).address(address, prefix);
    if address.is_ipv6() {
        // Many hosts turn IPv6 off for new interfaces. If it stays off, the request says so.
        let links = handle.link().dump().match_ifindex(index).execute().map_ok(HostLink::parse);
        for link in links.try_collect::<Vec<_>>().await? {
            let _ = std::fs::write(super::forwarding::ipv6_switch(&link.name), "0");
        }
        message = message.flags(AddressFlags::NoDad | AddressFlags::NoPrefixRoute);
    }
    ignore_errno(handle.address().add(message.build()).execute().await, libc::EEXIST)
}

/// Sets a permanent neighbor entry.
pub(super) async fn set_neighbor(
    handle: &Handle,
    index: u32,
    address: IpAddr,
    mac: [u8; 6],
) -> Result<(), rtnetlink::Error> {
    let entry = NeighbourMessageBuilder::new().ifindex(index).destination(address).link_layer_address(&mac);
    handle.neighbour().replace(entry.build()).execute().await
}

/// Deletes an interface with its routes and neighbor entries, if it still exists.
pub(super) async fn delete(handle: &Handle, index: u32) -> Result<(), RuntimeError> {
    ignore_errno(handle.link().del_ifindex(index).execute().await, libc::ENODEV)
        .map_err(network_error("removing an interface"))
}
