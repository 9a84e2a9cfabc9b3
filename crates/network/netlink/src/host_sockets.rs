//! Lists the sockets at which the host's own programs wait for clients. `/proc` cannot tell the proxy's from them.
//!
//! The layouts are from `linux/inet_diag.h`.

use std::net::SocketAddr;

use nix::libc::NETLINK_SOCK_DIAG;
use xebec_apimachinery::ip::{IpFamily, from_octets};

use crate::message::{Attributes, MessageBatch, NetlinkError, family_number};
use crate::nftables::matches::TCP;

const LIST_BY_FAMILY: u16 = 20;
const REQUEST_BYTES: usize = 56;
const RESPONSE_BYTES: usize = 72;
const STATE_UNCONNECTED: u32 = 1 << 7;
const STATE_LISTENING: u32 = 1 << 10;
const SOCKET_OPTIONS: u16 = 22;
const IS_TRANSPARENT: u8 = 1 << 5;

/// The addresses of the TCP or UDP sockets that wait for clients and are not transparent.
///
/// # Errors
/// The kernel refused the request.
pub fn list_host_sockets(protocol: u8) -> Result<Vec<SocketAddr>, NetlinkError> {
    let states = if protocol == TCP { STATE_LISTENING } else { STATE_UNCONNECTED };
    let mut sockets = Vec::new();
    for family in IpFamily::BOTH {
        let mut request = [[family_number(family), protocol, 0, 0], states.to_ne_bytes()].concat();
        request.resize(REQUEST_BYTES, 0);
        let listed = MessageBatch::dump_bodies(
            NETLINK_SOCK_DIAG,
            "list sockets",
            LIST_BY_FAMILY,
            &request,
            &Attributes::default(),
        )?;
        sockets.extend(listed.iter().filter_map(|body| parse_host_socket(body, family)));
    }
    Ok(sockets)
}

fn parse_host_socket(body: &[u8], family: IpFamily) -> Option<SocketAddr> {
    let [options, _] = Attributes::behind(body, RESPONSE_BYTES)?.find_array(SOCKET_OPTIONS).unwrap_or([0; 2]);
    let port = u16::from_be_bytes(*body.get(4..)?.first_chunk()?);
    let address = from_octets(body.get(8..family.pick(12, 24))?)?;
    (options & IS_TRANSPARENT == 0).then(|| SocketAddr::new(address.to_canonical(), port))
}
