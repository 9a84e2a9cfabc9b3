//! Reads the kernel's IPv4 routes.

use std::net::Ipv4Addr;

use futures::TryStreamExt;
use ipnet::Ipv4Net;
use netlink_packet_route::route::{
    RouteAddress, RouteAttribute, RouteMessage, RouteMetric, RouteProtocol, RouteType,
};
use rtnetlink::{Handle, RouteMessageBuilder};

use super::network_error;
use crate::RuntimeError;

/// The protocol number that marks routes of this runtime, as in /etc/iproute2/rt_protos.
pub(super) const PROTOCOL: RouteProtocol = RouteProtocol::Other(118);

/// A route in the kernel.
#[derive(Default)]
pub(super) struct HostRoute {
    pub(super) destination: Ipv4Net,
    pub(super) gateway: Option<Ipv4Addr>,
    pub(super) source: Option<Ipv4Addr>,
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
                RouteAttribute::Destination(RouteAddress::Inet(address)) => {
                    let prefix = message.header.destination_prefix_length;
                    route.destination = Ipv4Net::new(*address, prefix).unwrap_or_default();
                }
                RouteAttribute::Gateway(RouteAddress::Inet(address)) => route.gateway = Some(*address),
                RouteAttribute::PrefSource(RouteAddress::Inet(address)) => route.source = Some(*address),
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
            && self.source == Some(Ipv4Addr::LOCALHOST)
    }

    /// Whether the destination is this host.
    pub(super) fn is_local(&self) -> bool {
        self.message.header.kind == RouteType::Local
    }
}

/// Lists the routes of all routing tables.
pub(super) async fn list(handle: &Handle) -> Result<Vec<HostRoute>, RuntimeError> {
    let routes = handle.route().get(RouteMessageBuilder::<Ipv4Addr>::new().build()).execute();
    routes.map_ok(HostRoute::parse).try_collect().await.map_err(network_error("listing routes"))
}

/// The route that a packet to this address takes; `None` if the address is unreachable.
pub(super) async fn lookup(handle: &Handle, address: Ipv4Addr) -> Option<HostRoute> {
    let query = RouteMessageBuilder::<Ipv4Addr>::new().destination_prefix(address, 32).build();
    handle.route().get(query).execute().try_next().await.ok()?.map(HostRoute::parse)
}
