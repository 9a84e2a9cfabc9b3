//! The node's own networks and addresses.
//!
//! The proxy makes all Service addresses local to the node. If a network of the node lies in the
//! Service network, the node can no longer reach its neighbors there, which may include a master.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use ipnet::Ipv4Net;
use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use nix::net::if_::InterfaceFlags;

/// An interface's name and its network.
type InterfaceNetwork = (String, Ipv4Net);

/// Finds an interface whose network lies inside the Service network. Wider networks are allowed:
/// their owner may have no hosts in the overlap.
///
/// # Errors
/// The kernel does not list the interfaces.
pub(crate) fn find_overlap(services: Ipv4Net) -> nix::Result<Option<InterfaceNetwork>> {
    let interfaces =
        getifaddrs()?.filter(|interface| !interface.flags.contains(InterfaceFlags::IFF_LOOPBACK));
    Ok(find_inside(services, interfaces.filter_map(|interface| network_of_interface(&interface))))
}

/// The addresses of the node's interfaces.
///
/// # Errors
/// The kernel does not list the interfaces.
pub(crate) fn own_addresses() -> nix::Result<BTreeSet<Ipv4Addr>> {
    Ok(getifaddrs()?
        .filter_map(|interface| Some(interface.address.as_ref()?.as_sockaddr_in()?.ip()))
        .collect())
}

fn find_inside(
    services: Ipv4Net,
    mut networks: impl Iterator<Item = InterfaceNetwork>,
) -> Option<InterfaceNetwork> {
    let single_host = Ipv4Addr::BITS as u8;
    networks.find(|(_, network)| network.prefix_len() < single_host && services.contains(network))
}

fn network_of_interface(interface: &InterfaceAddress) -> Option<InterfaceNetwork> {
    let address = interface.address.as_ref()?.as_sockaddr_in()?.ip();
    let mask = interface.netmask.as_ref()?.as_sockaddr_in()?.ip();
    let network = Ipv4Net::with_netmask(address, mask).ok()?;
    Some((interface.interface_name.clone(), network.trunc()))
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
