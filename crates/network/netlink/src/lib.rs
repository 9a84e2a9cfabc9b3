//! The netlink client that the proxy, the agent, the runtime and the master share: nftables and its packet log, policy
//! routing, the kernel's WireGuard, and notifications of changes to the host's network. It needs no program of the
//! host.
//!
//! Every call acts on the network namespace of the calling thread.
//!
//! # Invariants
//!
//! - A notification only triggers a comparison of the whole state, because the kernel drops notifications under load.

mod bridge_filter;
pub mod conntrack;
mod host_addresses;
mod host_sockets;
mod message;
mod network_watch;

pub mod local_routes;
pub mod nftables;
mod packet_log;
pub mod pod_tunnel;
pub mod wireguard;

pub use bridge_filter::has_filtered_bridge;
pub use host_addresses::{InterfaceAddress, list_host_addresses};
pub use host_sockets::list_host_sockets;
pub use message::{Attributes, NetlinkError};
pub use network_watch::NetworkWatch;
pub use packet_log::{LoggedPacket, PacketLog};
