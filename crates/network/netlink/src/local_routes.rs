//! The routes that deliver packets for Services to this host. All are in the table `local`, which the kernel reads
//! before any rule of another program.
//!
//! The whole Service network is local to `lo`, and so is each ClusterIP outside that network. Packets for other
//! addresses take the routes of the [`stand_in_networks`].

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use nix::libc::NETLINK_ROUTE;
use xebec_apimachinery::ip::{IpFamily, from_octets, octets};

use crate::message::{
    Attributes, MessageBatch, NLM_F_CREATE, NLM_F_EXCL, NLM_F_REPLACE, NetlinkError, family_number,
};
use crate::nftables::PACKET_MARK;

const NEW_ROUTE: u16 = 24;
const DELETE_ROUTE: u16 = 25;
const GET_ROUTE: u16 = 26;
const DELETE_RULE: u16 = 33;

/// Up to release 0.3.0, a rule with this preference sent marked packets to a table with this number.
const MARK_TABLE: u32 = 0x7865;
/// Tells the route of a single ClusterIP from those of the host.
const ADDRESS_METRIC: u32 = 0x7865;
const LOCAL_TABLE: u32 = 255;
/// The index of `lo`, which is the first device in every network namespace.
const LOOPBACK: u32 = 1;

const TYPE_LOCAL: u8 = 2;
const SCOPE_HOST: u8 = 254;
const PROTOCOL_STATIC: u8 = 4;

/// Reserved addresses that no host has. The proxy gives one to a packet while the kernel routes it.
pub fn stand_in_networks(family: IpFamily) -> &'static [IpNet] {
    const IPV4: &[IpNet] = &[IpNet::new_assert(IpAddr::V4(Ipv4Addr::new(255, 120, 0, 0)), 16)];
    // These are ::/2 and f000::/4, which have all addresses in use, with the first bit inverted.
    const IPV6: &[IpNet] = &[
        IpNet::new_assert(IpAddr::V6(Ipv6Addr::new(0x8000, 0, 0, 0, 0, 0, 0, 0)), 2),
        IpNet::new_assert(IpAddr::V6(Ipv6Addr::new(0x7000, 0, 0, 0, 0, 0, 0, 0)), 4),
    ];
    family.pick(IPV4, IPV6)
}

/// The networks that are local for as long as the proxy runs.
fn constant_networks(services: IpNet) -> impl Iterator<Item = IpNet> {
    stand_in_networks(IpFamily::of(services.addr())).iter().copied().chain([services])
}

/// Adds the routes. Existing ones stay.
///
/// # Errors
/// The kernel refused a request.
pub fn install_routes(services: IpNet) -> Result<(), NetlinkError> {
    constant_networks(services).try_for_each(|network| {
        // A replacement would wake every `NetworkWatch`.
        let added =
            send("add a route for Services", NEW_ROUTE, NLM_F_CREATE | NLM_F_EXCL, &service_route(network));
        ignore_errno(added, nix::libc::EEXIST)
    })
}

/// Makes exactly these ClusterIPs outside the Service network local. It also removes the routes that an
/// earlier process left.
///
/// # Errors
/// The kernel refused a request.
pub fn set_address_routes(family: IpFamily, addresses: &BTreeSet<IpAddr>) -> Result<(), NetlinkError> {
    let all = MessageBatch::dump(
        NETLINK_ROUTE,
        "list routes",
        GET_ROUTE,
        &route(family, 0),
        &Attributes::default(),
    )?;
    let own = all.iter().filter(|route| route.find_array(6) == Some(ADDRESS_METRIC.to_ne_bytes()));
    let present: BTreeSet<IpAddr> = own.filter_map(|route| from_octets(route.find(1)?)).collect();
    for address in present.difference(addresses) {
        ignore_errno(
            send("delete the route for a Service", DELETE_ROUTE, 0, &address_route(*address)),
            nix::libc::ESRCH,
        )?;
    }
    addresses.difference(&present).try_for_each(|address| {
        send("add the route for a Service", NEW_ROUTE, NLM_F_CREATE | NLM_F_REPLACE, &address_route(*address))
    })
}

/// Removes all routes. It is not an error if they do not exist.
///
/// # Errors
/// The kernel refused a request.
pub fn remove_routes(services: IpNet) -> Result<(), NetlinkError> {
    let family = IpFamily::of(services.addr());
    let mut outcome = remove_mark_routing(family).and(set_address_routes(family, &BTreeSet::new()));
    for network in constant_networks(services) {
        let deleted = send("delete a route for Services", DELETE_ROUTE, 0, &service_route(network));
        outcome = outcome.and(ignore_errno(deleted, nix::libc::ESRCH));
    }
    outcome
}

/// Removes the rule and the table of releases up to 0.3.0, which a host keeps until it reboots. Where marks take part in
/// the reverse path filter, that rule makes the kernel drop the proxy's packets.
///
/// # Errors
/// The kernel refused a request.
pub fn remove_mark_routing(family: IpFamily) -> Result<(), NetlinkError> {
    let rule = send("delete the rule for marked packets", DELETE_RULE, 0, &rule(family));
    let route = send("delete the route for marked packets", DELETE_ROUTE, 0, &marked_route(family));
    ignore_errno(rule, nix::libc::ENOENT).and(ignore_errno(route, nix::libc::ESRCH))
}

fn ignore_errno(result: Result<(), NetlinkError>, errno: i32) -> Result<(), NetlinkError> {
    match result {
        Err(error) if error.errno() == Some(errno) => Ok(()),
        other => other,
    }
}

/// The fixed part of a message and its attributes.
struct RouteMessage {
    fixed: [u8; 12],
    attributes: Attributes,
}

fn send(action: &'static str, kind: u16, flags: u16, message: &RouteMessage) -> Result<(), NetlinkError> {
    let mut messages = MessageBatch::default();
    messages.add(action, kind, flags, &message.fixed, &message.attributes);
    messages.send(NETLINK_ROUTE)
}

/// `local default dev lo table MARK_TABLE`.
fn marked_route(family: IpFamily) -> RouteMessage {
    RouteMessage {
        fixed: route(family, 0),
        attributes: Attributes::default().ne32(4, LOOPBACK).ne32(15, MARK_TABLE),
    }
}

/// `local SERVICES dev lo src 127.0.0.1 table local`. It names a source address because the kernel
/// would otherwise pick one from the Service network, and replies to that are rejected.
fn service_route(services: IpNet) -> RouteMessage {
    let family = IpFamily::of(services.addr());
    let attributes = Attributes::default().bytes(1, &octets(services.network())).ne32(4, LOOPBACK);
    let attributes = attributes.bytes(7, &octets(family.loopback())).ne32(15, LOCAL_TABLE);
    RouteMessage { fixed: route(family, services.prefix_len()), attributes }
}

/// Like [`service_route`], with [`ADDRESS_METRIC`].
fn address_route(address: IpAddr) -> RouteMessage {
    let RouteMessage { fixed, attributes } = service_route(address.into());
    RouteMessage { fixed, attributes: attributes.ne32(6, ADDRESS_METRIC) }
}

/// `struct rtmsg` of a local route. The table is an attribute.
fn route(family: IpFamily, prefix: u8) -> [u8; 12] {
    [family_number(family), prefix, 0, 0, 0, PROTOCOL_STATIC, SCOPE_HOST, TYPE_LOCAL, 0, 0, 0, 0]
}

/// `fwmark PACKET_MARK/PACKET_MARK lookup MARK_TABLE pref MARK_TABLE`.
fn rule(family: IpFamily) -> RouteMessage {
    let attributes = Attributes::default()
        .ne32(6, MARK_TABLE)
        .ne32(10, PACKET_MARK)
        .ne32(16, PACKET_MARK)
        .ne32(15, MARK_TABLE);
    RouteMessage { fixed: [family_number(family), 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0], attributes }
}
