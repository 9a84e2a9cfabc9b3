//! The VXLAN tunnel to nodes that are not on-link. The device exists only while there are such
//! nodes.
//!
//! A node's tunnel endpoint has the first address of its pod CIDR, which no pod uses, and a
//! hardware address derived from it. Each node can therefore compute all endpoints, and sets
//! permanent neighbor and forwarding entries. No discovery or learning takes place. The proxy's
//! firewall rules drop packets to the tunnel port from addresses that belong to no node.

use std::net::{IpAddr, Ipv4Addr};

use futures::TryStreamExt;
use ipnet::Ipv4Net;
use netlink_packet_route::link::{InfoVxlan, LinkAttribute};
use netlink_packet_route::neighbour::NeighbourFlags;
use netlink_packet_route::route::{RouteAttribute, RouteMessage};
use rtnetlink::{Handle, LinkVxlan, RouteMessageBuilder};
use xebec_api::pod_tunnel::{NETWORK_ID, PORT};

use super::{errno, network_error};
use crate::RuntimeError;

/// The name of the device, which differs from those of pod interfaces.
const NAME: &str = "xebec.vxlan";
/// 1,500 bytes minus the outer headers.
const MTU: u32 = 1450;

/// The other endpoints: each pod CIDR with its node.
pub(super) type TunnelPeers<'a> = &'a [(Ipv4Net, Ipv4Addr)];

/// Whether the route to a node uses a gateway. An unreachable node gets no tunnel, so that adding
/// its route reports the error.
pub(super) async fn needs_tunnel(handle: &Handle, node: Ipv4Addr) -> bool {
    let query = RouteMessageBuilder::<Ipv4Addr>::new().destination_prefix(node, 32).build();
    let routes: Result<Vec<RouteMessage>, _> = handle.route().get(query).execute().try_collect().await;
    let attributes = routes.into_iter().flatten().flat_map(|route| route.attributes);
    attributes.into_iter().any(|attribute| matches!(attribute, RouteAttribute::Gateway(_)))
}

/// Sets the endpoints of the tunnel. `own` is this node's pod CIDR. Returns the index of the
/// device, or `None` if no tunnel is needed.
pub(super) async fn set(
    handle: &Handle,
    own: Option<Ipv4Net>,
    peers: TunnelPeers<'_>,
) -> Result<Option<u32>, RuntimeError> {
    let (Some(own), false) = (own, peers.is_empty()) else {
        remove(handle).await?;
        return Ok(None);
    };
    let index = device(handle, own).await?;
    for (range, node) in peers {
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
async fn device(handle: &Handle, own: Ipv4Net) -> Result<u32, RuntimeError> {
    if let Some((index, address)) = find(handle).await {
        if address == mac(own) {
            return Ok(index);
        }
        remove(handle).await?;
    }
    let link = LinkVxlan::new(NAME, NETWORK_ID)
        .port(PORT)
        .append_info_data(InfoVxlan::Learning(false))
        .address(mac(own).to_vec())
        .mtu(MTU)
        .up()
        .build();
    handle.link().add(link).execute().await.map_err(network_error("creating the tunnel"))?;
    let (index, _) = find(handle).await.ok_or_else(|| RuntimeError::Network(format!("finding {NAME}")))?;
    let address = handle.address().add(index, IpAddr::V4(own.network()), 32).execute();
    address.await.map_err(network_error("adding the tunnel's address"))?;
    Ok(index)
}

async fn find(handle: &Handle) -> Option<(u32, Vec<u8>)> {
    // An error means that the device does not exist.
    let link = handle.link().get().match_name(NAME).execute().try_next().await.ok()??;
    let address = link.attributes.iter().find_map(|attribute| match attribute {
        LinkAttribute::Address(address) => Some(address.clone()),
        _ => None,
    });
    Some((link.header.index, address.unwrap_or_default()))
}

async fn remove(handle: &Handle) -> Result<(), RuntimeError> {
    let Some((index, _)) = find(handle).await else { return Ok(()) };
    match handle.link().del(index).execute().await {
        Err(error) if errno(&error) != Some(libc::ENODEV) => Err(network_error("removing the tunnel")(error)),
        _ => Ok(()),
    }
}

/// The locally administered hardware address of an endpoint, derived from its CIDR.
fn mac(range: Ipv4Net) -> [u8; 6] {
    let [a, b, c, d] = range.network().octets();
    [0x0a, 0x59, a, b, c, d]
}
