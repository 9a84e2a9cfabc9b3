//! Lists and forgets the connections that the kernel tracks.
//!
//! The numbers are from `linux/netfilter/nfnetlink_conntrack.h`.

use std::net::SocketAddr;

use nix::libc::NETLINK_NETFILTER;
use xebec_apimachinery::ip::{IpFamily, from_octets};

use crate::message::{Attributes, MessageBatch, NetlinkError, connect, family_number};
use crate::nftables::nfgenmsg;

const GET: u16 = 0x101;
const DELETE: u16 = 0x102;
const ORIGINAL_TUPLE: u16 = 1;
const REPLY_TUPLE: u16 = 2;

/// The ends of a connection, whatever NAT shows them of each other. The ports of ICMP are 0.
#[derive(Debug)]
pub struct TrackedConnection {
    /// The number of the transport protocol.
    pub protocol: u8,
    /// Who sent the first packet.
    pub client: SocketAddr,
    /// Who replies.
    pub server: SocketAddr,
}

impl TrackedConnection {
    fn parse(entry: &Attributes, family: IpFamily) -> Option<Self> {
        let sender = |tuple: &Attributes| {
            let address = from_octets(tuple.find_nested(1)?.find(family.pick(1, 3))?)?;
            Some(SocketAddr::new(address, tuple.find_nested(2)?.find_array(2).map_or(0, u16::from_be_bytes)))
        };
        let original = entry.find_nested(ORIGINAL_TUPLE)?;
        let [protocol] = original.find_nested(2)?.find_array(1)?;
        Some(Self { protocol, client: sender(&original)?, server: sender(&entry.find_nested(REPLY_TUPLE)?)? })
    }
}

/// Forgets the selected connections, so that their next packet counts as new. Returns their number.
///
/// # Errors
/// The kernel refused a request.
pub fn forget_connections(
    family: IpFamily,
    is_selected: impl Fn(&TrackedConnection) -> bool,
) -> Result<usize, NetlinkError> {
    let fixed = nfgenmsg(family_number(family), 0);
    let mut entries = MessageBatch::dump(
        NETLINK_NETFILTER,
        "list tracked connections",
        GET,
        &fixed,
        &Attributes::default(),
    )?;
    entries.retain(|entry| TrackedConnection::parse(entry, family).is_some_and(|it| is_selected(&it)));
    let socket = connect(NETLINK_NETFILTER)?;
    for tuple in entries.iter().filter_map(|entry| entry.find_nested(ORIGINAL_TUPLE)) {
        let mut request = MessageBatch::default();
        let key = Attributes::default().nested(ORIGINAL_TUPLE, &tuple);
        request.add("forget a tracked connection", DELETE, 0, &fixed, &key);
        match request.send_on(&socket) {
            // It has ended meanwhile.
            Err(error) if error.errno() == Some(nix::libc::ENOENT) => {}
            outcome => outcome?,
        }
    }
    Ok(entries.len())
}
