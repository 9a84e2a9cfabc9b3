//! The routing rules that deliver packets for Services to this host.
//!
//! A rule sends marked packets to a routing table in which every address is local. For clients on
//! the host itself, the whole Service network is local to `lo`. So is each ClusterIP outside that
//! network.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ipnet::IpNet;
use netlink_sys::protocols::NETLINK_ROUTE;
use xebec_api::ip::{IpFamily, from_octets, octets};

use crate::message::{
    Attributes, MessageBatch, NLM_F_CREATE, NLM_F_EXCL, NLM_F_REPLACE, NetlinkError, family_number,
};

/// The one bit of the packet mark that the proxy uses.
pub const PACKET_MARK: u32 = 0x0010_0000;

const NEW_ROUTE: u16 = 24;
const DELETE_ROUTE: u16 = 25;
const GET_ROUTE: u16 = 26;
const NEW_RULE: u16 = 32;
const DELETE_RULE: u16 = 33;

/// The number of the routing table, and the preference of the rule.
const TABLE: u32 = 0x7865;
const LOCAL_TABLE: u32 = 255;
/// The index of `lo`, which is the first device in every network namespace.
const LOOPBACK: u32 = 1;

const TYPE_LOCAL: u8 = 2;
const SCOPE_HOST: u8 = 254;
const PROTOCOL_STATIC: u8 = 4;

/// Adds the rule and the routes. Existing ones stay.
///
/// # Errors
/// The kernel refused a request.
pub fn install_routes(services: IpNet) -> Result<(), NetlinkError> {
    let family = IpFamily::of(services.addr());
    // A replacement would wake every `NetworkWatch`.
    let add = |action: &'static str, kind: u16, message: &RouteMessage| {
        ignore_errno(send(action, kind, NLM_F_CREATE | NLM_F_EXCL, message), nix::libc::EEXIST)
    };
    add("add the route for marked packets", NEW_ROUTE, &marked_route(family))?;
    add("add the route for Services", NEW_ROUTE, &service_route(services))?;
    add("add the rule for marked packets", NEW_RULE, &rule(family))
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
    let own = all.iter().filter(|route| route.find_array(6) == Some(TABLE.to_ne_bytes()));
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

/// Removes the rule and the routes. It is not an error if they do not exist.
///
/// # Errors
/// The kernel refused a request.
pub fn remove_routes(services: IpNet) -> Result<(), NetlinkError> {
    let service = send("delete the route for Services", DELETE_ROUTE, 0, &service_route(services));
    remove_mark_routing(IpFamily::of(services.addr())).and(ignore_errno(service, nix::libc::ESRCH))
}

/// Removes the part that does not depend on the Service network, if it exists.
///
/// # Errors
/// The kernel refused a request.
pub fn remove_mark_routing(family: IpFamily) -> Result<(), NetlinkError> {
    let rule = send("delete the rule for marked packets", DELETE_RULE, 0, &rule(family));
    let route = send("delete the route for marked packets", DELETE_ROUTE, 0, &marked_route(family));
    let addresses = set_address_routes(family, &BTreeSet::new());
    ignore_errno(rule, nix::libc::ENOENT).and(ignore_errno(route, nix::libc::ESRCH)).and(addresses)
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

/// `local default dev lo table TABLE`.
fn marked_route(family: IpFamily) -> RouteMessage {
    RouteMessage {
        fixed: route(family, 0),
        attributes: Attributes::default().ne32(4, LOOPBACK).ne32(15, TABLE),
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

/// Like [`service_route`], with `metric TABLE`, which tells it from the routes of the host.
fn address_route(address: IpAddr) -> RouteMessage {
    let RouteMessage { fixed, attributes } = service_route(address.into());
    RouteMessage { fixed, attributes: attributes.ne32(6, TABLE) }
}

/// `struct rtmsg` of a local route. The table is an attribute.
fn route(family: IpFamily, prefix: u8) -> [u8; 12] {
    [family_number(family), prefix, 0, 0, 0, PROTOCOL_STATIC, SCOPE_HOST, TYPE_LOCAL, 0, 0, 0, 0]
}

/// `fwmark PACKET_MARK/PACKET_MARK lookup TABLE pref TABLE`.
fn rule(family: IpFamily) -> RouteMessage {
    let attributes =
        Attributes::default().ne32(6, TABLE).ne32(10, PACKET_MARK).ne32(16, PACKET_MARK).ne32(15, TABLE);
    RouteMessage { fixed: [family_number(family), 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0], attributes }
}
