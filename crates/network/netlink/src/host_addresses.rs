//! The addresses of the host's interfaces.

use std::io;
use std::net::IpAddr;

use ipnet::IpNet;
use nix::ifaddrs::getifaddrs;
use nix::net::if_::InterfaceFlags;
use nix::sys::socket::SockaddrStorage;
use xebec_apimachinery::ip::IpFamily;

/// `IFA_F_TEMPORARY`, `IFA_F_DEPRECATED` and `IFA_F_TENTATIVE`.
const UNSTABLE_FLAGS: u32 = 0x01 | 0x20 | 0x40;

/// One address of an interface.
pub struct InterfaceAddress {
    /// The interface's name, also for an alias such as `eth0:1`.
    pub interface: String,
    /// The address, with the prefix length of its network.
    pub network: IpNet,
    /// Whether the interface is up, and the address neither changes for privacy nor is on its way in or out.
    pub is_stable: bool,
    /// Whether the interface has a carrier, and broadcasts as Ethernet does.
    pub has_neighbors: bool,
}

/// Lists all addresses except IPv6's link-local ones, which mean nothing without their interface.
///
/// # Errors
/// The kernel does not list the interfaces.
pub fn list_host_addresses() -> io::Result<Vec<InterfaceAddress>> {
    // A kernel without IPv6 lacks the file.
    let ipv6 = std::fs::read_to_string("/proc/thread-self/net/if_inet6").unwrap_or_default();
    let unstable: Vec<IpAddr> = ipv6.lines().filter_map(parse_unstable).collect();
    let addresses = getifaddrs()?.filter_map(|entry| {
        let address = to_address(&entry.address?)
            .filter(|it| !matches!(it, IpAddr::V6(it) if it.is_unicast_link_local()))?;
        Some(InterfaceAddress {
            network: IpNet::with_netmask(address, to_address(&entry.netmask?)?).ok()?,
            is_stable: entry.flags.contains(InterfaceFlags::IFF_UP) && !unstable.contains(&address),
            has_neighbors: entry.flags.contains(InterfaceFlags::IFF_RUNNING | InterfaceFlags::IFF_BROADCAST),
            interface: entry.interface_name.split(':').next()?.to_owned(),
        })
    });
    Ok(addresses.collect())
}

fn to_address(address: &SockaddrStorage) -> Option<IpAddr> {
    address.as_sockaddr_in().map(|it| it.ip().into()).or_else(|| Some(address.as_sockaddr_in6()?.ip().into()))
}

fn parse_unstable(line: &str) -> Option<IpAddr> {
    let mut columns = line.split_whitespace();
    let address = IpFamily::V6.address(u128::from_str_radix(columns.next()?, 16).ok()?);
    (u32::from_str_radix(columns.nth(3)?, 16).ok()? & UNSTABLE_FLAGS != 0).then_some(address)
}
