//! The host's routes to the pods of other nodes, and the sysctls for forwarding.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use ipnet::Ipv4Net;
use netlink_packet_route::route::{RouteMessage, RouteType};
use rtnetlink::{Handle, RouteMessageBuilder};

use super::host_routes::{HostRoute, PROTOCOL};
use super::host_state::HostState;
use super::route_plan::RoutePlan;
use super::{ignore_errno, network_error, tunnel};
use crate::RuntimeError;

/// The target of a route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RouteTarget {
    Via(Ipv4Addr),
    /// Through the tunnel, to the endpoint with the first address of the CIDR.
    Tunnel {
        device: u32,
    },
    /// This node's own CIDR. Packets to unassigned addresses are rejected instead of leaving
    /// through the default route.
    Unreachable,
}

/// Enables forwarding and loose reverse path filtering in the agent's network namespace. If the
/// values are already set, /proc/sys may be read-only. Returns a warning for each failure.
pub(super) fn enable_forwarding() -> Vec<String> {
    let mut warnings = Vec::new();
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
            warnings
                .push(format!("cannot set {path} to {value}, so pods may not reach other nodes: {error}"));
        }
    }
    warnings
}

/// Synchronizes the tunnel and the routes. `source` is the node's address, if the host has it.
pub(super) async fn set(
    host: &HostState,
    own: &[Ipv4Net],
    source: Option<Ipv4Addr>,
    plan: &RoutePlan,
) -> Result<(), RuntimeError> {
    let mut desired: BTreeMap<Ipv4Net, RouteTarget> =
        own.iter().map(|range| (*range, RouteTarget::Unreachable)).collect();
    desired.extend(plan.direct.iter().map(|(range, node)| (*range, RouteTarget::Via(*node))));
    let tunnel = tunnel::set(host, own.first().copied(), source, plan).await;
    for (range, _) in &plan.tunneled {
        let target = match tunnel {
            Ok(Some(device)) => Some(RouteTarget::Tunnel { device }),
            Ok(None) => None,
            // The present route may still work.
            Err(_) => range_routes(host).find(|route| route.destination == *range).map(target_of),
        };
        desired.extend(target.map(|target| (*range, target)));
    }
    tunnel.and(apply(host, desired).await)
}

/// Adds missing routes, replaces changed ones and removes obsolete ones. If the kernel rejects one,
/// the others are still set.
async fn apply(host: &HostState, mut desired: BTreeMap<Ipv4Net, RouteTarget>) -> Result<(), RuntimeError> {
    let mut outcome = Ok(());
    for route in range_routes(host) {
        if desired.get(&route.destination) == Some(&target_of(route)) {
            desired.remove(&route.destination);
        } else {
            outcome = outcome.and(delete(&host.handle, route).await);
        }
    }
    for (range, target) in desired {
        let added = host.handle.route().add(route_message(range, target)).replace().execute().await;
        let operation = format!("adding the route to {range} ({target:?})");
        outcome = outcome.and(added.map_err(network_error(&operation)));
    }
    outcome
}

/// Deletes a route, if it still exists.
pub(super) async fn delete(handle: &Handle, route: &HostRoute) -> Result<(), RuntimeError> {
    let deleted = handle.route().del(route.message.clone()).execute().await;
    ignore_errno(deleted, libc::ESRCH).map_err(network_error("removing a route"))
}

/// Our routes, without the /32 routes of local pods.
fn range_routes(host: &HostState) -> impl Iterator<Item = &HostRoute> {
    host.routes.iter().filter(|route| route.leads_to_pods() && route.destination.prefix_len() < 32)
}

fn route_message(range: Ipv4Net, target: RouteTarget) -> RouteMessage {
    let builder = RouteMessageBuilder::<Ipv4Addr>::new()
        .destination_prefix(range.network(), range.prefix_len())
        .protocol(PROTOCOL);
    match target {
        RouteTarget::Via(node) => builder.gateway(node).build(),
        RouteTarget::Tunnel { device } => {
            builder.gateway(range.network()).output_interface(device).onlink().build()
        }
        RouteTarget::Unreachable => builder.kind(RouteType::Unreachable).build(),
    }
}

fn target_of(route: &HostRoute) -> RouteTarget {
    match (route.gateway, route.interface) {
        (Some(end), Some(device)) if end == route.destination.network() => RouteTarget::Tunnel { device },
        (Some(node), _) => RouteTarget::Via(node),
        (None, _) => RouteTarget::Unreachable,
    }
}
