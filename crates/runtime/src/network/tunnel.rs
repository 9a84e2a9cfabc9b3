//! The VXLAN tunnel to other nodes. The device exists only while a route needs it.
//!
//! A node's tunnel endpoint has the first address of its pod CIDR, which no pod uses, and a
//! hardware address derived from it. Each node can therefore compute all endpoints, and sets
//! permanent neighbor and forwarding entries. No discovery or learning takes place. The node's
//! firewall rules drop packets to the tunnel port from addresses that belong to no node.

use std::net::{IpAddr, Ipv4Addr};

use ipnet::Ipv4Net;
use netlink_packet_route::link::InfoVxlan;
use netlink_packet_route::neighbour::NeighbourFlags;
use rtnetlink::{LinkUnspec, LinkVxlan};
use xebec_api::pod_tunnel::{NETWORK_ID, PORT};

use super::host_links::{self, TUNNEL_NAME};
use super::host_state::HostState;
use super::route_plan::RoutePlan;
use super::{ignore_errno, network_error};
use crate::RuntimeError;

/// Sets the endpoints of the tunnel. Returns the index of the device, or `None` if no tunnel is
/// needed.
///
/// `own` is this node's pod CIDR; without one, it has no endpoint and no pods. Packets leave from
/// `source`, since other nodes drop those from any other address of this host.
pub(super) async fn set(
    host: &HostState,
    own: Option<Ipv4Net>,
    source: Option<Ipv4Addr>,
    plan: &RoutePlan,
) -> Result<Option<u32>, RuntimeError> {
    let (Some(own), false) = (own, plan.tunneled.is_empty()) else {
        remove(host).await?;
        return Ok(None);
    };
    let (handle, index) = (&host.handle, device(host, own, source).await?);
    if !host.links.get(&index).is_some_and(|link| link.is_up && link.mtu == plan.mtu) {
        let up = handle.link().set(LinkUnspec::new_with_index(index).mtu(plan.mtu).up().build()).execute();
        up.await.map_err(network_error(&format!("starting the tunnel on UDP port {PORT}")))?;
    }
    let added = handle.address().add(index, IpAddr::V4(own.network()), 32).execute().await;
    ignore_errno(added, libc::EEXIST).map_err(network_error("adding the tunnel's address"))?;
    for (range, node) in &plan.tunneled {
        let end = IpAddr::V4(range.network());
        let entry = handle.neighbours().add(index, end).link_layer_address(&mac(*range));
        entry.replace().execute().await.map_err(network_error("adding a tunnel's neighbor entry"))?;
        let entry = handle.neighbours().add_bridge(index, &mac(*range)).destination(IpAddr::V4(*node));
        let entry = entry.flags(NeighbourFlags::Own).replace().execute();
        entry.await.map_err(network_error("adding a tunnel's forwarding entry"))?;
    }
    Ok(Some(index))
}

/// Returns the device for this pod CIDR, and creates or replaces it if necessary.
async fn device(host: &HostState, own: Ipv4Net, source: Option<Ipv4Addr>) -> Result<u32, RuntimeError> {
    if let Some((index, link)) = host_links::find(&host.links, TUNNEL_NAME)
        && link.mac == mac(own)
        && link.tunnel_source == source
    {
        return Ok(index);
    }
    remove(host).await?;
    let link = LinkVxlan::new(TUNNEL_NAME, NETWORK_ID)
        .port(PORT)
        .local(source.unwrap_or(Ipv4Addr::UNSPECIFIED))
        .append_info_data(InfoVxlan::Learning(false))
        .address(mac(own).to_vec())
        .build();
    let operation = "creating the tunnel (without the kernel module vxlan, set network.routing = \"direct\")";
    host.handle.link().add(link).execute().await.map_err(network_error(operation))?;
    host_links::index_by_name(TUNNEL_NAME)
}

async fn remove(host: &HostState) -> Result<(), RuntimeError> {
    let Some((index, _)) = host_links::find(&host.links, TUNNEL_NAME) else { return Ok(()) };
    host_links::delete(&host.handle, index).await
}

/// The locally administered hardware address of an endpoint, derived from its CIDR.
fn mac(range: Ipv4Net) -> [u8; 6] {
    let [a, b, c, d] = range.network().octets();
    [0x0a, 0x59, a, b, c, d]
}
