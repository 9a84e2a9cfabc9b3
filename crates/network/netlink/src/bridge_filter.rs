//! Tells whether `br_netfilter` is at work, which shows bridged packets to the chains of IP.

use std::path::Path;

use nix::libc::NETLINK_ROUTE;
use nix::libc::{IFLA_INFO_KIND, IFLA_LINKINFO, RTM_GETLINK};

use crate::message::{Attributes, MessageBatch, NetlinkError};

/// An empty `struct ifinfomsg`.
const ANY_LINK: [u8; 16] = [0; 16];

/// Whether the module is loaded and a bridge exists. Only then does the kernel attach the module's hooks.
///
/// # Errors
/// The kernel does not list the links.
pub fn has_filtered_bridge() -> Result<bool, NetlinkError> {
    if !Path::new("/proc/sys/net/bridge").exists() {
        return Ok(false);
    }
    let kind = Attributes::default().text(IFLA_INFO_KIND, "bridge");
    let filter = Attributes::default().nested(IFLA_LINKINFO, &kind);
    let bridges = MessageBatch::dump(NETLINK_ROUTE, "list bridges", RTM_GETLINK, &ANY_LINK, &filter)?;
    Ok(!bridges.is_empty())
}
