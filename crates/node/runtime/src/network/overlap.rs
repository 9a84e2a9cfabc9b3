//! Finds networks of the host that the cluster's networks would cut off, and proposes free ones.

use std::net::IpAddr;

use futures::future::BoxFuture;
use ipnet::IpNet;
use netlink_packet_route::route::{RouteProtocol, RouteType};
use xebec_apimachinery::ip::{DualStackCidr, overlaps};

use super::host_routes::HostRoute;
use super::host_state::HostState;

use crate::RuntimeError;

const POD_KEY: &str = "cluster.pod_cidr";
const SERVICE_KEY: &str = "cluster.service_cidr";
/// Wider routes are default routes, which VPNs split in halves.
const MIN_PREFIX: u8 = 8;

/// A network that the host reaches.
struct HostNetwork {
    range: IpNet,
    interface: String,
    /// The host has an address in it.
    is_attached: bool,
}

/// Checks the networks of a cluster that this host is about to found or join. Text that is no
/// network overlaps nothing.
///
/// # Errors
/// [`RuntimeError::NetworkOverlap`] names each overlapping setting and a free network for it.
pub fn check_cluster_networks<'a>(
    pod_cidr: &'a str,
    service_cidr: &'a str,
) -> BoxFuture<'a, Result<(), RuntimeError>> {
    Box::pin(check_networks(pod_cidr, service_cidr))
}

async fn check_networks(pod_cidr: &str, service_cidr: &str) -> Result<(), RuntimeError> {
    let host = host_networks(&HostState::read().await?);
    let found = describe_overlaps(&ranges(pod_cidr.parse().ok()), &ranges(service_cidr.parse().ok()), &host);
    if found.is_empty() { Ok(()) } else { Err(RuntimeError::NetworkOverlap(found.join("; "))) }
}

/// Describes the overlaps on a node that already runs.
pub(super) fn warnings(host: &HostState, pods: Option<DualStackCidr>) -> Vec<String> {
    let services = host.routes.iter().filter(|route| route.leads_to_services());
    describe_overlaps(
        &ranges(pods),
        &Vec::from_iter(services.map(|route| route.destination)),
        &host_networks(host),
    )
}

fn ranges(network: Option<DualStackCidr>) -> Vec<IpNet> {
    network.into_iter().flat_map(DualStackCidr::ranges).collect()
}

fn host_networks(host: &HostState) -> Vec<HostNetwork> {
    let network = |route: &HostRoute| {
        let header = &route.message.header;
        let link = host.link_of(route)?;
        let is_foreign = !(route.leads_to_pods() || route.leads_to_services() || link.leads_to_pods());
        let has_hosts = matches!(header.kind, RouteType::Unicast | RouteType::Local);
        (is_foreign && has_hosts && route.destination.prefix_len() >= MIN_PREFIX).then(|| HostNetwork {
            range: route.destination,
            interface: link.name.clone(),
            is_attached: header.protocol == RouteProtocol::Kernel,
        })
    };
    host.routes.iter().filter_map(network).collect()
}

fn describe_overlaps(pods: &[IpNet], services: &[IpNet], host: &[HostNetwork]) -> Vec<String> {
    let taken: Vec<IpNet> =
        host.iter().map(|network| network.range).chain(pods.iter().chain(services).copied()).collect();
    let mut free = private_networks().filter(|range| !taken.iter().any(|other| overlaps(*range, *other)));
    let describe = |(key, cluster): (&str, IpNet)| {
        let HostNetwork { range, interface, .. } = find_overlap(cluster, host)?;
        let example = match free.next() {
            Some(range) if cluster.addr().is_ipv4() => format!(", such as \"{range}\""),
            _ => String::new(),
        };
        Some(format!(
            "{key} = \"{cluster}\" overlaps this host's network {range} on {interface}: \
             create the cluster with a free network{example}"
        ))
    };
    pods.iter()
        .map(|range| (POD_KEY, *range))
        .chain(services.iter().map(|range| (SERVICE_KEY, *range)))
        .filter_map(describe)
        .collect()
}

/// A wider route through a gateway or a VPN does not count: it is a summary, such as 10.0.0.0/8,
/// and says nothing about where hosts are.
fn find_overlap(cluster: IpNet, host: &[HostNetwork]) -> Option<&HostNetwork> {
    host.iter()
        .filter(|network| {
            cluster.contains(&network.range) || (network.is_attached && network.range.contains(&cluster))
        })
        .min_by_key(|network| network.range.prefix_len())
}

/// The /16 networks to propose. Docker takes those of 172.16.0.0/12 from the bottom.
fn private_networks() -> impl Iterator<Item = IpNet> {
    let network = |first: u8, second: u8| IpNet::new_assert(IpAddr::from([first, second, 0, 0]), 16);
    (44..=255)
        .map(move |second| network(10, second))
        .chain((16..=30).rev().map(move |second| network(172, second)))
        .chain((64..=127).map(move |second| network(100, second)))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    fn describe(networks: &[(&str, bool)]) -> String {
        let host = networks.iter().map(|&(range, is_attached)| HostNetwork {
            range: range.parse().expect("a network"),
            interface: "eth0".to_owned(),
            is_attached,
        });
        let pods = "10.42.0.0/16".parse().ok();
        let services = "10.43.0.0/16".parse().ok();
        describe_overlaps(&ranges(pods), &ranges(services), &host.collect::<Vec<_>>()).join("\n")
    }

    #[test]
    fn summary_route_is_no_overlap() {
        assert_eq!(describe(&[("10.0.0.0/8", false), ("10.41.0.0/16", true)]), "");
    }

    #[test]
    fn proposals_avoid_the_host_and_each_other() {
        expect![[r#"cluster.service_cidr = "10.43.0.0/16" overlaps this host's network 10.43.7.0/24 on eth0: create the cluster with a free network, such as "10.45.0.0/16""#]]
            .assert_eq(&describe(&[("10.43.7.0/24", false), ("10.44.1.0/24", true)]));
        expect![[r#"
            cluster.pod_cidr = "10.42.0.0/16" overlaps this host's network 10.0.0.0/8 on eth0: create the cluster with a free network, such as "172.30.0.0/16"
            cluster.service_cidr = "10.43.0.0/16" overlaps this host's network 10.0.0.0/8 on eth0: create the cluster with a free network, such as "172.29.0.0/16""#]]
            .assert_eq(&describe(&[("10.0.0.0/8", true)]));
    }
}
