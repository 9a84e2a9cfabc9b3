//! The node's own networks and addresses.
//!
//! The proxy makes all Service addresses local to the node. If a network of the node lies in the
//! Service network, the node can no longer reach its neighbors there, which may include a master.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;

use ipnet::IpNet;
use xebec_netlink::list_host_addresses;

/// An interface's name and its network.
type InterfaceNetwork = (String, IpNet);

/// Finds an interface whose network lies inside the Service network. Wider networks are allowed:
/// their owner may have no hosts in the overlap.
///
/// # Errors
/// The kernel does not list the interfaces.
pub(crate) fn find_overlap(services: IpNet) -> io::Result<Option<InterfaceNetwork>> {
    let addresses = list_host_addresses()?.into_iter().filter(|it| it.interface != "lo");
    Ok(find_inside(services, addresses.map(|it| (it.interface, it.network.trunc()))))
}

/// The addresses of the node's interfaces.
///
/// # Errors
/// The kernel does not list the interfaces.
pub(crate) fn own_addresses() -> io::Result<BTreeSet<IpAddr>> {
    Ok(list_host_addresses()?.iter().map(|it| it.network.addr()).collect())
}

fn find_inside(
    services: IpNet,
    mut networks: impl Iterator<Item = InterfaceNetwork>,
) -> Option<InterfaceNetwork> {
    networks
        .find(|(_, network)| network.prefix_len() < network.max_prefix_len() && services.contains(network))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_networks_inside_the_service_network_count() {
        let services = "10.43.0.0/16".parse().expect("a network");
        let found = |networks: &[&str]| {
            let networks = networks.iter().map(|text| ("eth0".to_owned(), text.parse().expect("a network")));
            find_inside(services, networks).map(|(_, network)| network.to_string())
        };
        assert_eq!(found(&["192.0.2.0/24", "10.0.0.0/8", "10.42.0.0/16", "10.43.0.1/32"]), None);
        assert_eq!(found(&["192.0.2.0/24", "10.43.7.0/24"]), Some("10.43.7.0/24".to_owned()));
        assert_eq!(found(&["10.43.0.0/16"]), Some("10.43.0.0/16".to_owned()));
    }
}
