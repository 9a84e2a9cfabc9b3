//! The host's interfaces and routes at one moment, and what they say about the way to other nodes.

use std::net::{IpAddr, Ipv4Addr};

use ipnet::Ipv4Net;
use rtnetlink::Handle;

use super::connect;
use super::host_links::{self, HostLink, HostLinks};
use super::host_routes::{self, HostRoute};
use super::route_plan::{PeerPath, RoutePlan, plan_routes};
use crate::{NodeNetwork, RuntimeError};

/// A snapshot, and the connection that read it.
pub(super) struct HostState {
    pub(super) handle: Handle,
    pub(super) links: HostLinks,
    pub(super) routes: Vec<HostRoute>,
    _connection: super::ConnectionTask,
}

impl HostState {
    pub(super) async fn read() -> Result<Self, RuntimeError> {
        let (handle, _connection) = connect()?;
        let (links, routes) = (host_links::list(&handle).await?, host_routes::list(&handle).await?);
        Ok(Self { handle, links, routes, _connection })
    }

    /// The interface that a route uses.
    pub(super) fn link_of(&self, route: &HostRoute) -> Option<&HostLink> {
        self.links.get(&route.interface?)
    }

    /// The route that makes an address local; `None` if the host lacks the address, as behind NAT.
    pub(super) fn local_route(&self, address: Option<IpAddr>) -> Option<&HostRoute> {
        let IpAddr::V4(address) = address? else { return None };
        self.routes.iter().find(|route| route.is_local() && route.destination == address.into())
    }

    /// Measures the path to each other node, and plans the routes.
    pub(super) async fn plan(&self, network: &NodeNetwork, peers: &[(Ipv4Net, Ipv4Addr)]) -> RoutePlan {
        let asks_for_tunnel = |node: IpAddr| network.tunnel_nodes.contains(&node);
        let mut paths = Vec::new();
        for &(range, node) in peers {
            let route = host_routes::lookup(&self.handle, node).await.unwrap_or_default();
            paths.push(PeerPath {
                range,
                node,
                asks_for_tunnel: asks_for_tunnel(node.into()),
                is_behind_router: route.gateway.is_some(),
                mtu: self.path_mtu(&route),
            });
        }
        let own_mtu = self.local_route(network.address).and_then(|route| self.path_mtu(route));
        // Until the Node has an address, new pods leave room for the tunnel.
        plan_routes(network.address.is_none_or(asks_for_tunnel), own_mtu, &paths)
    }

    fn path_mtu(&self, route: &HostRoute) -> Option<u32> {
        // Measuring the tunnel itself would lower its MTU at every check.
        let link = self.link_of(route).filter(|link| !link.is_loopback && !link.leads_to_pods())?;
        Some(route.mtu.map_or(link.mtu, |mtu| mtu.min(link.mtu)))
    }
}
