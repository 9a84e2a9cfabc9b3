//! The host's routes to the pods of other nodes.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ipnet::IpNet;
use netlink_packet_route::route::{RouteMessage, RouteType};
use rtnetlink::Handle;

use super::host_routes::{HostRoute, PROTOCOL, route_to};
use super::host_state::HostState;
use super::route_plan::RoutePlan;
use super::{ignore_errno, network_error, tunnel};
use crate::RuntimeError;

/// The target of a route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RouteTarget {
    Via(IpAddr),
    /// Through the tunnel, to the endpoint with the first address of the CIDR.
    Tunnel {
        device: u32,
    },
    WireGuard {
        device: u32,
    },
    /// This node's own CIDR, or one that waits for WireGuard. Packets are rejected instead of leaving
    /// through the default route.
    Unreachable,
}

/// Synchronizes the tunnel and the routes. `source` is the node's address, if the host has it.
pub(super) async fn set(
    host: &HostState,
    own: &[IpNet],
    source: Option<IpAddr>,
    plan: &RoutePlan,
    wireguard: Option<u32>,
) -> Result<(), RuntimeError> {
    let mut desired: BTreeMap<IpNet, RouteTarget> =
        own.iter().chain(&plan.closed).map(|range| (*range, RouteTarget::Unreachable)).collect();
    desired.extend(plan.direct.iter().map(|(range, node)| (*range, RouteTarget::Via(*node))));
    let encrypted = wireguard.map_or(RouteTarget::Unreachable, |device| RouteTarget::WireGuard { device });
    desired.extend(plan.encrypted.iter().map(|(range, _)| (*range, encrypted)));
    let tunnel = tunnel::set(host, own, source, plan).await;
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
async fn apply(host: &HostState, mut desired: BTreeMap<IpNet, RouteTarget>) -> Result<(), RuntimeError> {
    let mut outcome = Ok(());
    for route in range_routes(host) {
        if desired.get(&route.destination) == Some(&target_of(route)) {
            desired.remove(&route.destination);
        } else if !desired.contains_key(&route.destination) {
            outcome = outcome.and(delete(&host.handle, route).await);
        }
    }
    // A range comes before the network around it.
    for (range, target) in desired.into_iter().rev() {
        let added = host.handle.route().replace(route_message(range, target)).execute().await;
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

/// Our routes, without the routes of local pods.
fn range_routes(host: &HostState) -> impl Iterator<Item = &HostRoute> {
    host.routes.iter().filter(|route| {
        route.leads_to_pods() && route.destination.prefix_len() < route.destination.max_prefix_len()
    })
}

fn route_message(range: IpNet, target: RouteTarget) -> RouteMessage {
    let route = match target {
        RouteTarget::Via(node) => route_to(range, Some(node)),
        RouteTarget::Tunnel { device } => {
            route_to(range, Some(range.network())).output_interface(device).onlink()
        }
        RouteTarget::WireGuard { device } => route_to(range, None).output_interface(device),
        RouteTarget::Unreachable => route_to(range, None).kind(RouteType::Unreachable),
    };
    route.protocol(PROTOCOL).build()
}

fn target_of(route: &HostRoute) -> RouteTarget {
    match (route.gateway, route.interface) {
        (Some(end), Some(device)) if end == route.destination.network() => RouteTarget::Tunnel { device },
        (Some(node), _) => RouteTarget::Via(node),
        (None, Some(device)) if route.message.header.kind == RouteType::Unicast => {
            RouteTarget::WireGuard { device }
        }
        (None, _) => RouteTarget::Unreachable,
    }
}
