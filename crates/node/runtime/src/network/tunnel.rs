//! The VXLAN tunnel to other nodes. The device exists only while a route needs it.
//!
//! A node's tunnel endpoint has the first address of its pod CIDR, which no pod uses, and a
//! hardware address derived from it. Each node can therefore compute all endpoints, and sets
//! permanent neighbor and forwarding entries. No discovery or learning takes place. The node's
//! firewall rules drop packets to the tunnel port from addresses that belong to no node.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ipnet::IpNet;
use netlink_packet_route::AddressFamily;
use netlink_packet_route::link::InfoVxlan;
use netlink_packet_route::neighbour::NeighbourFlags;
use rtnetlink::{LinkUnspec, LinkVxlan, NeighbourMessageBuilder};
use xebec_apimachinery::ip::{IpFamily, to_bits};
use xebec_netlink::pod_tunnel::{NETWORK_ID, PORT};

use super::host_links::{self, TUNNEL_NAME};
use super::host_state::HostState;
use super::network_error;
use super::route_plan::RoutePlan;
use crate::RuntimeError;

/// Sets the endpoints of the tunnel. Returns the index of the device, or `None` if no tunnel is
/// needed.
///
/// `own` are this node's pod CIDRs; without one, it has no endpoint and no pods. Packets leave from
/// `source`, since other nodes drop those from any other address of this host.
pub(super) async fn set(
    host: &HostState,
    own: &[IpNet],
    source: Option<IpAddr>,
    plan: &RoutePlan,
) -> Result<Option<u32>, RuntimeError> {
    let (Some(primary), Some((_, peer))) = (own.first(), plan.tunneled.first()) else {
        return Ok(None);
    };
    let source = source.unwrap_or(IpFamily::of(*peer).unspecified());
    let handle = &host.handle;
    let index = device(host, *primary, source).await?;
    if !host.links.get(&index).is_some_and(|link| link.is_up && link.mtu == plan.mtu) {
        let up = handle.link().set(LinkUnspec::new_with_ifindex(index).mtu(plan.mtu).up().build()).execute();
        up.await.map_err(network_error(&format!("starting the tunnel on UDP port {PORT}")))?;
    }
    for range in own {
        host_links::add_address(handle, index, range.network())
            .await
            .map_err(network_error("adding the tunnel's address"))?;
    }
    let is_primary = |range: IpNet| range.addr().is_ipv4() == primary.addr().is_ipv4();
    let all = plan.direct.iter().chain(&plan.tunneled);
    let primary_ranges: BTreeMap<IpAddr, IpNet> =
        all.filter(|(range, _)| is_primary(*range)).map(|(range, node)| (*node, *range)).collect();
    for (range, node) in &plan.tunneled {
        let end = range.network();
        let mac = mac(if is_primary(*range) {
            *range
        } else {
            primary_ranges.get(node).copied().unwrap_or(*range)
        });
        let entry = host_links::set_neighbor(handle, index, end, mac);
        entry.await.map_err(network_error("adding a tunnel's neighbor entry"))?;
        let entry = NeighbourMessageBuilder::new().family(AddressFamily::Bridge).ifindex(index);
        let entry = entry.link_layer_address(&mac).destination(*node).flags(NeighbourFlags::Own);
        let set = handle.neighbour().replace(entry.build()).execute();
        set.await.map_err(network_error("adding a tunnel's forwarding entry"))?;
    }
    Ok(Some(index))
}

/// Returns the device for this pod CIDR, and creates or replaces it if necessary.
async fn device(host: &HostState, own: IpNet, source: IpAddr) -> Result<u32, RuntimeError> {
    if let Some((index, link)) = host_links::find(&host.links, TUNNEL_NAME)
        && link.mac == mac(own)
        && link.tunnel_source == Some(source).filter(|source| !source.is_unspecified())
    {
        return Ok(index);
    }
    remove(host).await?;
    let link = LinkVxlan::new(TUNNEL_NAME, NETWORK_ID)
        .port(PORT)
        .append_info_data(match source {
            IpAddr::V4(source) => InfoVxlan::Local(source),
            IpAddr::V6(source) => InfoVxlan::Local6(source),
        })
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

/// The locally administered hardware address of an endpoint, derived from its first CIDR.
fn mac(range: IpNet) -> [u8; 6] {
    let host_bits = IpFamily::of(range.addr()).pick(0, 128 - u32::from(range.prefix_len()));
    let [.., a, b, c, d] = to_bits(range.network()).unbounded_shr(host_bits).to_be_bytes();
    [0x0a, 0x59, a, b, c, d]
}
