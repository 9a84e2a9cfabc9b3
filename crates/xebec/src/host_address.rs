//! Determines the IP address at which other hosts reach this host. Waits while there is none, as early
//! during boot, and detects changes.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, ToSocketAddrs, UdpSocket};
use std::time::Duration;

use nix::ifaddrs::getifaddrs;
use nix::net::if_::InterfaceFlags;
use tokio::time::{Instant, sleep};

/// The interval between two checks.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A host without a default route uses another address after this time: its network is isolated.
const DEFAULT_ROUTE_TIMEOUT: Duration = Duration::from_secs(10);
/// The name prefixes of the pod network's interfaces.
const POD_NETWORK_INTERFACES: [&str; 2] = ["xebec.", "xbc"];

/// The addresses of the host at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct HostAddresses {
    /// The source address of the default route.
    default_route: Option<Ipv4Addr>,
    /// All addresses at which others may reach this host.
    all: BTreeSet<Ipv4Addr>,
}

/// The address in use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct HostAddress {
    address: Ipv4Addr,
    /// It belongs to the default route, so there is no better one.
    is_final: bool,
}

impl From<HostAddress> for IpAddr {
    fn from(chosen_address: HostAddress) -> Self {
        chosen_address.address.into()
    }
}

/// Chooses the address to use. Keeps the current one while the host has it, even if the default
/// route changes, as with a VPN. `missing_for` is the time since the host last had it.
fn choose_address(
    current: Option<HostAddress>,
    host: &HostAddresses,
    missing_for: Duration,
) -> Option<HostAddress> {
    let kept = current.filter(|current| host.all.contains(&current.address));
    if let Some(kept) = kept.filter(|kept| kept.is_final || host.default_route.is_none()) {
        return Some(kept);
    }
    if let Some(address) = host.default_route {
        return Some(HostAddress { address, is_final: true });
    }
    let any = host.all.first().filter(|_| missing_for >= DEFAULT_ROUTE_TIMEOUT);
    any.map(|address| HostAddress { address: *address, is_final: false })
}

/// Waits until this host has an address.
pub(crate) async fn wait_for_address() -> HostAddress {
    let (since, mut is_logged) = (Instant::now(), false);
    loop {
        if let Some(chosen_address) = choose_address(None, &read_host_addresses(), since.elapsed()) {
            return chosen_address;
        }
        if !std::mem::replace(&mut is_logged, true) {
            tracing::warn!("this host has no reachable address: waiting for its network (or configure one)");
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Waits until the host has lost its current address, and returns the new one. Two consecutive
/// checks must agree on it.
pub(crate) async fn next_address(current: HostAddress) -> HostAddress {
    let (mut last_seen, mut candidate) = (Instant::now(), None);
    loop {
        sleep(POLL_INTERVAL).await;
        let host = read_host_addresses();
        if host.all.contains(&current.address) {
            last_seen = Instant::now();
        }
        let chosen_address = choose_address(Some(current), &host, last_seen.elapsed())
            .filter(|chosen_address| chosen_address.address != current.address);
        match chosen_address {
            Some(chosen_address) if candidate == Some(chosen_address) => return chosen_address,
            _ => candidate = chosen_address,
        }
    }
}

/// The current address of this host, or loopback if there is none.
pub(crate) fn current_address() -> IpAddr {
    let chosen_address = choose_address(None, &read_host_addresses(), DEFAULT_ROUTE_TIMEOUT);
    chosen_address.map_or(Ipv4Addr::LOCALHOST.into(), IpAddr::from)
}

/// Waits until the host has a network, if `address` is not available yet.
pub(crate) async fn wait_for_network(address: IpAddr) {
    let mut is_logged = false;
    while read_host_addresses().all.is_empty() && UdpSocket::bind((address, 0)).is_err() {
        if !std::mem::replace(&mut is_logged, true) {
            tracing::warn!(%address, "this host has no address yet: waiting for its network");
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn read_host_addresses() -> HostAddresses {
    let is_pod_network = |name: &str| POD_NETWORK_INTERFACES.iter().any(|prefix| name.starts_with(prefix));
    // An error means that there are no addresses.
    let interfaces = getifaddrs().into_iter().flatten();
    let usable = interfaces.filter(|interface| {
        interface.flags.contains(InterfaceFlags::IFF_UP) && !is_pod_network(&interface.interface_name)
    });
    let all = usable.filter_map(|interface| Some(interface.address?.as_sockaddr_in()?.ip()));
    let all: BTreeSet<Ipv4Addr> = all.filter(|ip| !ip.is_loopback() && !ip.is_link_local()).collect();
    let default_route = default_route().filter(|address| all.contains(address));
    HostAddresses { default_route, all }
}

/// The source address of the default route.
fn default_route() -> Option<Ipv4Addr> {
    match source_address((Ipv4Addr::new(192, 0, 2, 1), 9)).ok()? {
        IpAddr::V4(address) => Some(address),
        IpAddr::V6(_) => None,
    }
}

/// The address from which this host reaches `destination`.
pub(crate) fn source_address(destination: impl ToSocketAddrs) -> std::io::Result<IpAddr> {
    // Connecting a UDP socket sends no packet. It only consults the routing table.
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
    socket.connect(destination)?;
    Ok(socket.local_addr()?.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    const LAN: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 5);
    const VPN: Ipv4Addr = Ipv4Addr::new(10, 8, 0, 2);

    fn host(default_route: Option<Ipv4Addr>, all: &[Ipv4Addr]) -> HostAddresses {
        HostAddresses { default_route, all: all.iter().copied().collect() }
    }

    fn chosen(address: Ipv4Addr, is_final: bool) -> Option<HostAddress> {
        Some(HostAddress { address, is_final })
    }

    #[test]
    fn a_host_without_a_network_has_no_address() {
        let long_time = Duration::from_secs(1000);
        assert_eq!(choose_address(None, &host(None, &[]), long_time), None, "loopback does not count");
        assert_eq!(choose_address(None, &host(Some(LAN), &[LAN]), Duration::ZERO), chosen(LAN, true));
    }

    #[test]
    fn isolated_network_address_is_used_until_a_default_route_exists() {
        let isolated = host(None, &[LAN]);
        assert_eq!(choose_address(None, &isolated, Duration::ZERO), None, "the route may still come");
        let chosen_address = choose_address(None, &isolated, DEFAULT_ROUTE_TIMEOUT);
        assert_eq!(chosen_address, chosen(LAN, false));
        assert_eq!(choose_address(chosen_address, &isolated, Duration::ZERO), chosen_address);
        assert_eq!(
            choose_address(chosen_address, &host(Some(VPN), &[LAN, VPN]), Duration::ZERO),
            chosen(VPN, true)
        );
    }

    #[test]
    fn address_is_kept_while_the_host_has_it() {
        let current = chosen(LAN, true);
        assert_eq!(
            choose_address(current, &host(Some(VPN), &[LAN, VPN]), Duration::ZERO),
            current,
            "a VPN came up"
        );
        assert_eq!(
            choose_address(current, &host(None, &[]), DEFAULT_ROUTE_TIMEOUT),
            None,
            "it may come back"
        );
        assert_eq!(choose_address(current, &host(Some(VPN), &[VPN]), Duration::ZERO), chosen(VPN, true));
    }
}
