//! Reads the kernel's routes, and describes new ones.

use std::net::IpAddr;

use futures::TryStreamExt;
use ipnet::IpNet;
use netlink_packet_route::route::{
    RouteAddress, RouteAttribute, RouteMessage, RouteMetric, RouteProtocol, RouteType,
};
use rtnetlink::{Handle, RouteMessageBuilder};

use super::dump;
use crate::RuntimeError;

/// The protocol number that marks routes of this runtime, as in /etc/iproute2/rt_protos.
pub(super) const PROTOCOL: RouteProtocol = RouteProtocol::Other(118);

/// A route in the kernel.
#[derive(Default)]
pub(super) struct HostRoute {
    pub(super) destination: IpNet,
    pub(super) gateway: Option<IpAddr>,
    pub(super) source: Option<IpAddr>,
    pub(super) interface: Option<u32>,
    /// The route's own MTU, or the one that the kernel has discovered for the path.
    pub(super) mtu: Option<u32>,
    pub(super) message: RouteMessage,
}

impl HostRoute {
    fn parse(message: RouteMessage) -> Self {
        let mut route = Self::default();
        for attribute in &message.attributes {
            match attribute {
                RouteAttribute::Destination(address) => {
                    let prefix = message.header.destination_prefix_length;
                    route.destination = to_ip(address)
                        .and_then(|address| IpNet::new(address, prefix).ok())
                        .unwrap_or_default();
                }
                RouteAttribute::Gateway(address) => route.gateway = to_ip(address),
                RouteAttribute::PrefSource(address) => route.source = to_ip(address),
                RouteAttribute::Oif(index) => route.interface = Some(*index),
                RouteAttribute::Metrics(metrics) => {
                    route.mtu = metrics.iter().find_map(|metric| match metric {
                        RouteMetric::Mtu(mtu) => Some(*mtu),
                        _ => None,
                    });
                }
                _ => {}
            }
        }
        Self { message, ..route }
    }

    /// Whether this runtime made the route.
    pub(super) fn leads_to_pods(&self) -> bool {
        self.message.header.protocol == PROTOCOL
    }

    /// Whether this is the proxy's route for the Service network.
    pub(super) fn leads_to_services(&self) -> bool {
        self.is_local()
            && self.message.header.protocol == RouteProtocol::Static
            && self.source.is_some_and(|source| source.is_loopback())
    }

    /// Whether the destination is this host.
    pub(super) fn is_local(&self) -> bool {
        self.message.header.kind == RouteType::Local
    }
}

fn to_ip(address: &RouteAddress) -> Option<IpAddr> {
    match address {
        RouteAddress::Inet(address) => Some((*address).into()),
        RouteAddress::Inet6(address) => Some((*address).into()),
        _ => None,
    }
}

/// Begins a route. The gateway must have the family of the destination.
pub(super) fn route_to(destination: IpNet, gateway: Option<IpAddr>) -> RouteMessageBuilder<IpAddr> {
    let route = RouteMessageBuilder::<IpAddr>::new_static()
        .destination_prefix(destination.network(), destination.prefix_len());
    match gateway {
        Some(gateway) => route.gateway(gateway),
        None => route,
    }
}

/// Lists the routes of all routing tables.
pub(super) async fn list() -> Result<Vec<HostRoute>, RuntimeError> {
    let routes = dump("listing routes", |handle| handle.route().dump().execute()).await?;
    Ok(routes.into_iter().map(HostRoute::parse).collect())
}

/// The route that a packet to this address takes; `None` if the address is unreachable.
pub(super) async fn lookup(handle: &Handle, address: IpAddr) -> Option<HostRoute> {
    let query =
        RouteMessageBuilder::<IpAddr>::new().destination_prefix(address, IpNet::from(address).prefix_len());
    handle.route().lookup(query.build()).ok()?.execute().try_next().await.ok()?.map(HostRoute::parse)
}
