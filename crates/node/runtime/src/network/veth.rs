//! The veth pair of a pod, with its address, routes and neighbor entries on both sides.
//!
//! The hardware addresses of both ends are known in advance, and both sides have permanent
//! neighbor entries. No ARP is necessary.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use netlink_packet_route::link::{InfoData, InfoVeth, LinkMessage};
use netlink_packet_route::route::RouteScope;
use nix::sched::{CloneFlags, setns};
use rtnetlink::{Handle, LinkMessageBuilder, LinkUnspec, LinkVeth};
use xebec_apimachinery::ip::{IpFamily, to_bits};

use super::host_links::{self, POD_LINK_DIGITS, POD_LINK_PREFIX};
use super::host_routes::{PROTOCOL, route_to};
use super::host_state::HostState;
use super::{connect, ignore_errno, network_error};
use crate::RuntimeError;
use crate::image::Digest;

/// The hardware address of all host ends. They are separate links, so the address need not be
/// unique.
const HOST_MAC: [u8; 6] = [0xee; 6];
/// The gateways of every pod. No interface has these addresses.
const IPV4_GATEWAY: Ipv4Addr = Ipv4Addr::new(169, 254, 1, 1);
const IPV6_GATEWAY: Ipv6Addr = Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 1);
/// The name of the interface in the pod.
const POD_NAME: &str = "eth0";

/// The state in which the pod's end is configured.
#[derive(Clone, Copy)]
enum PodEnd {
    New,
    /// The pod took it down and up. What the pod has set itself since then stays.
    UpAgain,
}

/// The name of the host end, at most 15 bytes. It is derived from the pod's uid.
pub(super) fn host_name(pod_uid: &str) -> String {
    format!("{POD_LINK_PREFIX}{}", &Digest::from_bytes(pod_uid.as_bytes()).hex()[..POD_LINK_DIGITS])
}

/// The hardware address of the pod end, derived from its IP address as in CNI plugins.
fn pod_mac(ips: &[IpAddr]) -> [u8; 6] {
    let [.., a, b, c, d] = ips.iter().copied().min().map_or(0, to_bits).to_be_bytes();
    [0x0a, 0x58, a, b, c, d]
}

/// Creates the pair with one end in the network namespace of the process, and configures both
/// sides.
pub(super) async fn attach(
    name: &str,
    pid: i32,
    ips: &[IpAddr],
    ranges: &[IpNet],
    mtu: u32,
) -> Result<(), RuntimeError> {
    detach(name).await?;
    let (handle, _connection) = connect()?;
    handle
        .link()
        .add(pair(name, pid, ips, mtu))
        .execute()
        .await
        .map_err(network_error("creating the veth pair"))?;
    // Nobody else uses this name.
    let routed = route_to_pod(&handle, host_links::index_by_name(name)?, ips, ranges).await;
    routed.map_err(network_error("adding the route to the pod"))?;
    configure_pod_end(pid, ips.to_vec(), PodEnd::New).await
}

/// Restores the gateway and the addresses that the kernel has removed when a pod took its link down.
pub(super) async fn restore_pod_end(pid: i32, ips: &[IpAddr]) -> Result<(), RuntimeError> {
    configure_pod_end(pid, ips.to_vec(), PodEnd::UpAgain).await
}

/// Restores the host's route to a pod, if another program removed it or took the link down.
pub(super) async fn restore_host_end(
    host: &HostState,
    name: &str,
    ips: &[IpAddr],
    ranges: &[IpNet],
) -> Result<(), RuntimeError> {
    let Some((index, _)) = host_links::find(&host.links, name) else { return Ok(()) };
    let is_routed = |ip: &IpAddr| {
        host.routes.iter().any(|route| route.interface == Some(index) && route.destination == (*ip).into())
    };
    if ips.iter().all(is_routed) {
        return Ok(());
    }
    let restored = async {
        host.handle.link().set(LinkUnspec::new_with_ifindex(index).up().build()).execute().await?;
        route_to_pod(&host.handle, index, ips, ranges).await
    };
    // The pod may have ended in the meantime.
    ignore_errno(restored.await, libc::ENODEV).map_err(network_error("restoring the route to a pod"))
}

async fn route_to_pod(
    handle: &Handle,
    index: u32,
    ips: &[IpAddr],
    ranges: &[IpNet],
) -> Result<(), rtnetlink::Error> {
    // A host without another IPv6 address still needs one to call its pods from.
    for range in ranges.iter().filter(|range| range.addr().is_ipv6()) {
        host_links::add_address(handle, index, range.network()).await?;
    }
    for &ip in ips {
        host_links::set_neighbor(handle, index, ip, pod_mac(ips)).await?;
        let route =
            route_to(ip.into(), None).output_interface(index).scope(RouteScope::Link).protocol(PROTOCOL);
        handle.route().replace(route.build()).execute().await?;
    }
    Ok(())
}

fn pair(name: &str, pid: i32, ips: &[IpAddr], mtu: u32) -> LinkMessage {
    let peer = LinkMessageBuilder::<LinkUnspec>::new()
        .name(POD_NAME)
        .address(pod_mac(ips).to_vec())
        .mtu(mtu)
        .setns_by_pid(pid as u32)
        .build();
    LinkVeth::new(name, POD_NAME)
        .set_info_data(InfoData::Veth(vec![InfoVeth::Peer(peer)]))
        .address(HOST_MAC.to_vec())
        .mtu(mtu)
        .up()
        .build()
}

/// Removes the pair. The kernel removes its routes and neighbor entries. Succeeds if the pair does
/// not exist.
pub(super) async fn detach(name: &str) -> Result<(), RuntimeError> {
    let Ok(index) = host_links::index_by_name(name) else { return Ok(()) };
    let (handle, _connection) = connect()?;
    host_links::delete(&handle, index).await
}

/// Configures the pod end on a separate thread, which stays in the pod's network namespace.
async fn configure_pod_end(pid: i32, ips: Vec<IpAddr>, end: PodEnd) -> Result<(), RuntimeError> {
    let (sender, receiver) = tokio::sync::oneshot::channel();
    let thread = std::thread::Builder::new().name("pod-network".into()).spawn(move || {
        // The caller may have been canceled.
        let _ = sender.send(enter_and_set_up(pid, &ips, end));
    });
    thread.map_err(|error| RuntimeError::io("starting a thread", error))?;
    receiver.await.unwrap_or_else(|_| Err(RuntimeError::Network("the setup thread panicked".into())))
}

fn enter_and_set_up(pid: i32, ips: &[IpAddr], end: PodEnd) -> Result<(), RuntimeError> {
    let fail = |error: std::io::Error| RuntimeError::Network(format!("entering the pod's network: {error}"));
    let namespace = std::fs::File::open(format!("/proc/{pid}/ns/net")).map_err(fail)?;
    setns(namespace, CloneFlags::CLONE_NEWNET).map_err(|errno| fail(errno.into()))?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build().map_err(fail)?;
    runtime.block_on(set_up(ips, end))
}

async fn set_up(ips: &[IpAddr], end: PodEnd) -> Result<(), RuntimeError> {
    let (handle, _connection) = connect()?;
    let index = match end {
        PodEnd::New => {
            let index = host_links::index_by_name(POD_NAME)?;
            let up = LinkUnspec::new_with_ifindex(index).up().build();
            handle.link().set(up).execute().await.map_err(network_error("bringing the pod's link up"))?;
            index
        }
        PodEnd::UpAgain => match host_links::find(&host_links::list().await?, POD_NAME) {
            Some((index, link)) if link.is_up && link.mac == pod_mac(ips) => index,
            // The pod has made something else of its link.
            _ => return Ok(()),
        },
    };
    for &ip in ips {
        add_address_and_gateway(&handle, index, ip).await?;
    }
    Ok(())
}

async fn add_address_and_gateway(handle: &Handle, index: u32, ip: IpAddr) -> Result<(), RuntimeError> {
    let family = IpFamily::of(ip);
    let gateway = family.pick(IpAddr::V4(IPV4_GATEWAY), IpAddr::V6(IPV6_GATEWAY));
    host_links::add_address(handle, index, ip).await.map_err(network_error("adding the pod's address"))?;
    let neighbor = host_links::set_neighbor(handle, index, gateway, HOST_MAC);
    neighbor.await.map_err(network_error("adding the pod's neighbor entry"))?;
    let everything = IpNet::new_assert(family.unspecified(), 0);
    for route in [route_to(gateway.into(), None).scope(RouteScope::Link), route_to(everything, Some(gateway))]
    {
        let added = handle.route().add(route.output_interface(index).build()).execute().await;
        ignore_errno(added, libc::EEXIST).map_err(network_error("adding the pod's route"))?;
    }
    Ok(())
}
