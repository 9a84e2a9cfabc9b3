//! Determines the IP address at which other hosts reach this host. Waits while there is none, as early
//! during boot, and detects changes.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs, UdpSocket};
use std::time::Duration;

use tokio::time::{Instant, sleep};
use xebec_apimachinery::ip::{IpFamily, is_special};
use xebec_netlink::{InterfaceAddress, NetworkWatch, list_host_addresses};
use xebec_runtime::is_cluster_interface;

/// The interval between two checks while an address is missing.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A host without a default route uses another address after this time: its network is isolated.
const DEFAULT_ROUTE_TIMEOUT: Duration = Duration::from_secs(10);

/// The addresses of the host at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct HostAddresses {
    /// The source address of the default route.
    default_route: Option<IpAddr>,
    /// All addresses at which others may reach this host.
    all: BTreeSet<IpAddr>,
}

/// The address in use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct HostAddress {
    address: IpAddr,
    /// It belongs to the default route, so there is no better one.
    is_final: bool,
}

impl From<HostAddress> for IpAddr {
    fn from(chosen_address: HostAddress) -> Self {
        chosen_address.address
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
    // IPv6 is never chosen: it often comes up first on a host that waits for DHCP.
    let any = host.all.first().filter(|address| address.is_ipv4() && missing_for >= DEFAULT_ROUTE_TIMEOUT);
    any.map(|address| HostAddress { address: *address, is_final: false })
}

/// Waits until this host has an address.
pub(crate) async fn wait_for_address() -> HostAddress {
    let since = Instant::now();
    let mut is_logged = false;
    loop {
        if let Some(chosen_address) = choose_address(None, &read_host_addresses(), since.elapsed()) {
            return chosen_address;
        }
        if !std::mem::replace(&mut is_logged, true) {
            tracing::warn!("this host has no IPv4 address: waiting for its network (or configure one)");
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Waits until the host has lost its current address, and returns the new one. Two consecutive
/// checks must agree on it.
pub(crate) async fn next_address(current: HostAddress) -> HostAddress {
    let mut last_seen = Instant::now();
    let mut candidate = None;
    let mut network = NetworkWatch::start_for_addresses();
    loop {
        let host = read_host_addresses();
        let chosen_address = choose_address(Some(current), &host, last_seen.elapsed())
            .filter(|chosen_address| chosen_address.address != current.address);
        match chosen_address {
            Some(chosen_address) if candidate == Some(chosen_address) => return chosen_address,
            _ => candidate = chosen_address,
        }
        let has_address = host.all.contains(&current.address);
        if has_address && candidate.is_none() {
            network.check_due().await;
        } else {
            sleep(POLL_INTERVAL).await;
        }
        if has_address {
            last_seen = Instant::now();
        }
    }
}

/// The current address of this host, or loopback if there is none.
pub(crate) fn current_address() -> IpAddr {
    let chosen_address = choose_address(None, &read_host_addresses(), DEFAULT_ROUTE_TIMEOUT);
    chosen_address.map_or(IpAddr::from([127, 0, 0, 1]), IpAddr::from)
}

/// Waits until the host has a network, if `address` is not available yet.
pub(crate) async fn wait_for_network(address: IpAddr) {
    let mut is_logged = false;
    while read_host_addresses().all.iter().all(|own| own.is_ipv4() != address.is_ipv4())
        && UdpSocket::bind((address, 0)).is_err()
    {
        if !std::mem::replace(&mut is_logged, true) {
            tracing::warn!(%address, "this host has no address yet: waiting for its network");
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn read_host_addresses() -> HostAddresses {
    let all: BTreeSet<IpAddr> = usable_addresses().map(|it| it.network.addr()).collect();
    let default_route = source_address("192.0.2.1:9").ok().filter(|address| all.contains(address));
    HostAddresses { default_route, all }
}

fn usable_addresses() -> impl Iterator<Item = InterfaceAddress> {
    // An error means that there are no addresses.
    let listed = list_host_addresses().unwrap_or_default().into_iter();
    listed.filter(|it| it.is_stable && !is_cluster_interface(&it.interface) && !is_special(it.network.addr()))
}

/// The address from which this host reaches `destination`. IPv4 comes first.
pub(crate) fn source_address(destination: impl ToSocketAddrs) -> std::io::Result<IpAddr> {
    let mut addresses: Vec<_> = destination.to_socket_addrs()?.collect();
    addresses.sort_by_key(SocketAddr::is_ipv6);
    let sources = addresses.into_iter().map(|address| {
        // Connecting a UDP socket sends no packet. It only consults the routing table.
        let socket = UdpSocket::bind((IpFamily::of(address.ip()).unspecified(), 0))?;
        socket.connect(address)?;
        let source = socket.local_addr()?.ip();
        if source.is_ipv4() {
            return Ok(source);
        }
        // It may be a temporary address.
        let stable = usable_addresses().filter(|it| it.network.contains(&source)).map(|it| it.network.addr());
        Ok(stable.min_by_key(|address| *address != source).unwrap_or(source))
    });
    sources.reduce(Result::or).unwrap_or_else(|| Err(std::io::ErrorKind::NotFound.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_with_only_ipv6_waits() {
        let host =
            HostAddresses { default_route: None, all: ["2001:db8::5".parse().expect("an address")].into() };
        assert_eq!(choose_address(None, &host, DEFAULT_ROUTE_TIMEOUT), None);
    }

    const LAN: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 5));
    const VPN: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 8, 0, 2));

    fn host(default_route: Option<IpAddr>, all: &[IpAddr]) -> HostAddresses {
        HostAddresses { default_route, all: all.iter().copied().collect() }
    }

    fn chosen(address: IpAddr, is_final: bool) -> Option<HostAddress> {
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
