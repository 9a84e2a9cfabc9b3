//! The host's interfaces and routes at one moment, and what they say about the way to other nodes.

use std::net::IpAddr;

use ipnet::IpNet;
use rtnetlink::Handle;
use xebec_apimachinery::ip::IpFamily;

use super::connect;
use super::host_links::{self, HostLink, HostLinks};
use super::host_routes::{self, HostRoute};
use super::route_plan::{MIN_IPV6_MTU, PeerPath, RoutePlan, plan_routes};
use crate::{NodeNetwork, RuntimeError};

/// A snapshot, and a connection to change what it shows.
pub(super) struct HostState {
    pub(super) handle: Handle,
    pub(super) links: HostLinks,
    pub(super) routes: Vec<HostRoute>,
    _connection: super::ConnectionTask,
}

impl HostState {
    pub(super) async fn read() -> Result<Self, RuntimeError> {
        let (handle, _connection) = connect()?;
        let links = host_links::list().await?;
        let routes = host_routes::list().await?;
        Ok(Self { handle, links, routes, _connection })
    }

    /// The interface that a route uses.
    pub(super) fn link_of(&self, route: &HostRoute) -> Option<&HostLink> {
        self.links.get(&route.interface?)
    }

    /// The route that makes an address local; `None` if the host lacks the address, as behind NAT.
    pub(super) fn local_route(&self, address: Option<IpAddr>) -> Option<&HostRoute> {
        let address = address?;
        self.routes.iter().find(|route| route.is_local() && route.destination == address.into())
    }

    /// Measures the path to each other node, and plans the routes.
    pub(super) async fn plan(
        &self,
        network: &NodeNetwork,
        own: &[IpNet],
        peers: &[(IpNet, IpAddr)],
    ) -> RoutePlan {
        let asks_for_tunnel = |node: IpAddr| network.tunnel_nodes.contains(&node);
        let mut paths = Vec::new();
        for &(range, node) in peers {
            let route = host_routes::lookup(&self.handle, node).await.unwrap_or_default();
            paths.push(PeerPath {
                range,
                node,
                asks_for_tunnel: asks_for_tunnel(node),
                is_encrypted: network.wireguard.as_ref().is_some_and(|it| it.ranges.contains(&range)),
                is_behind_router: route.gateway.is_some(),
                mtu: self.path_mtu(&route),
            });
        }
        let own_mtu = self.local_route(network.address).and_then(|route| self.path_mtu(route));

        let family = network.address.map(IpFamily::of).unwrap_or_default();
        // Until the Node has an address, new pods leave room for the tunnel.
        let mut plan = plan_routes(network.address.is_none_or(asks_for_tunnel), family, own_mtu, &paths);
        if own.iter().any(|range| range.addr().is_ipv6()) {
            plan.mtu = plan.mtu.max(MIN_IPV6_MTU);
        }
        plan
    }

    fn path_mtu(&self, route: &HostRoute) -> Option<u32> {
        // Measuring the tunnel itself would lower its MTU at every check.
        let link = self.link_of(route).filter(|link| !link.is_loopback && !link.leads_to_pods())?;
        Some(route.mtu.map_or(link.mtu, |mtu| mtu.min(link.mtu)))
    }
}
