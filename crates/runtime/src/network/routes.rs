//! The host's routes to the pods of other nodes, and the sysctls for forwarding.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use futures::TryStreamExt;
use ipnet::Ipv4Net;
use netlink_packet_route::route::{RouteAddress, RouteAttribute, RouteMessage, RouteProtocol, RouteType};
use rtnetlink::RouteMessageBuilder;

use super::{connect, errno, network_error, tunnel};
use crate::RuntimeError;

/// The protocol number that marks routes of this runtime, as in /etc/iproute2/rt_protos.
pub(super) const PROTOCOL: RouteProtocol = RouteProtocol::Other(118);

/// The target of a route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RouteTarget {
    Via(Ipv4Addr),
    /// Through the tunnel, to the endpoint with the first address of the CIDR.
    Tunnel,
    /// This node's own CIDR. Packets to unassigned addresses are rejected instead of leaving
    /// through the default route.
    Unreachable,
}

/// Enables forwarding and loose reverse path filtering in the agent's network namespace. If the
/// values are already set, /proc/sys may be read-only.
pub(super) fn enable_forwarding() {
    for (name, value) in [
        ("net/ipv4/ip_forward", "1"),
        ("net/ipv4/conf/all/rp_filter", "2"),
        ("net/ipv4/conf/default/rp_filter", "2"),
    ] {
        let path = format!("/proc/sys/{name}");
        let current = std::fs::read_to_string(&path).unwrap_or_default();
        if current.trim() != value
            && let Err(error) = std::fs::write(&path, value)
        {
            tracing::warn!(name, value, %error, "cannot set a sysctl; pods may not reach other nodes");
        }
    }
}

/// Synchronizes the routes: adds missing ones, replaces changed ones and removes obsolete ones.
pub(super) async fn set(own: &[Ipv4Net], peers: &[(Ipv4Net, Ipv4Addr)]) -> Result<(), RuntimeError> {
    let (handle, connection) = connect()?;
    let set = sync_routes(&handle, own, peers).await;
    connection.abort();
    set
}

async fn sync_routes(
    handle: &rtnetlink::Handle,
    own: &[Ipv4Net],
    peers: &[(Ipv4Net, Ipv4Addr)],
) -> Result<(), RuntimeError> {
    let mut desired: BTreeMap<Ipv4Net, RouteTarget> =
        own.iter().map(|range| (*range, RouteTarget::Unreachable)).collect();
    let mut tunnel_peers = Vec::new();
    for (range, node) in peers {
        if !tunnel::needs_tunnel(handle, *node).await {
            desired.insert(*range, RouteTarget::Via(*node));
        } else if !own.is_empty() {
            // Without its own CIDR, a node has no tunnel endpoint and no pods.
            tunnel_peers.push((*range, *node));
            desired.insert(*range, RouteTarget::Tunnel);
        }
    }
    let device = tunnel::set(handle, own.first().copied(), &tunnel_peers).await?;
    apply(handle, &desired, device).await
}

async fn apply(
    handle: &rtnetlink::Handle,
    desired: &BTreeMap<Ipv4Net, RouteTarget>,
    tunnel: Option<u32>,
) -> Result<(), RuntimeError> {
    let filter = RouteMessageBuilder::<Ipv4Addr>::new().build();
    let routes: Vec<RouteMessage> =
        handle.route().get(filter).execute().try_collect().await.map_err(network_error("listing routes"))?;
    // If the kernel rejects one route, the others are still set.
    let mut first_error = None;
    let mut present = BTreeMap::new();
    for route in routes.into_iter().filter(|route| route.header.protocol == PROTOCOL) {
        match parse_route(&route) {
            // Skip the /32 routes of local pods.
            Some((range, _)) if range.prefix_len() == 32 => {}
            Some((range, target)) if desired.get(&range) == Some(&target) => {
                present.insert(range, target);
            }
            _ => match handle.route().del(route).execute().await {
                Err(error) if errno(&error) != Some(libc::ESRCH) => {
                    first_error.get_or_insert(network_error("removing a route")(error));
                }
                _ => {}
            },
        }
    }
    for (range, target) in desired.iter().filter(|(range, _)| !present.contains_key(range)) {
        let added = handle.route().add(route_message(*range, *target, tunnel)).replace().execute().await;
        if let Err(error) = added {
            let operation = format!("adding the route to {range} ({target:?})");
            first_error.get_or_insert(network_error(&operation)(error));
        }
    }
    first_error.map_or(Ok(()), Err)
}

fn route_message(range: Ipv4Net, target: RouteTarget, tunnel: Option<u32>) -> RouteMessage {
    let builder = RouteMessageBuilder::<Ipv4Addr>::new()
        .destination_prefix(range.network(), range.prefix_len())
        .protocol(PROTOCOL);
    match target {
        RouteTarget::Via(node) => builder.gateway(node).build(),
        RouteTarget::Tunnel => {
            let index = tunnel.expect("there is a tunnel when a range is behind a router");
            builder.gateway(range.network()).output_interface(index).onlink().build()
        }
        RouteTarget::Unreachable => builder.kind(RouteType::Unreachable).build(),
    }
}

fn parse_route(route: &RouteMessage) -> Option<(Ipv4Net, RouteTarget)> {
    let mut base = None;
    let mut target = (route.header.kind == RouteType::Unreachable).then_some(RouteTarget::Unreachable);
    for attribute in &route.attributes {
        match attribute {
            RouteAttribute::Destination(RouteAddress::Inet(address)) => base = Some(*address),
            RouteAttribute::Gateway(RouteAddress::Inet(node)) => target = Some(RouteTarget::Via(*node)),
            _ => {}
        }
    }
    let range = Ipv4Net::new(base?, route.header.destination_prefix_length).ok()?;
    if target == Some(RouteTarget::Via(range.network())) {
        target = Some(RouteTarget::Tunnel);
    }
    // A pod's route has no gateway, only an interface.
    Some((range, target.unwrap_or(RouteTarget::Unreachable)))
}
