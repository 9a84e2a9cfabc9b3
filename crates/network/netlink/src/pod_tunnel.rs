//! Constants of the VXLAN tunnel between nodes, shared by the agent, which creates it, and the
//! proxy, whose rules restrict access to it.

/// The UDP port of Linux's VXLAN driver. It is older than the standard port, and other clusters use it
/// too.
pub const PORT: u16 = 8472;
/// The VXLAN network identifier: "xb".
pub const NETWORK_ID: u32 = 0x7862;
/// The UDP port of the tunnel with WireGuard. That protocol's usual port is left to the host's own VPN.
pub const WIREGUARD_PORT: u16 = 8473;
