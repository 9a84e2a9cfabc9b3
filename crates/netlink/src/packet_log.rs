//! Receives copies of the packets that a rule sends to a log group.
//!
//! The numbers are from `linux/netfilter/nfnetlink_log.h`.

use std::io;

use netlink_sys::Socket;
use netlink_sys::protocols::NETLINK_NETFILTER;
use nix::sys::socket::{setsockopt, sockopt};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use crate::message::{Attributes, MessageBatch, NetlinkError, connect, parse_messages};
use crate::network_watch::register;
use crate::nftables::nfgenmsg;

const CONFIGURE: u16 = (4 << 8) | 1;
const COMMAND: u16 = 1;
const MODE: u16 = 2;
const QUEUE_THRESHOLD: u16 = 5;
const PAYLOAD: u16 = 9;
const BIND: [u8; 1] = [1];
const COPY_WHOLE_PACKETS: [u8; 6] = [0, 0, 0xff, 0xff, 2, 0];
/// Room for a burst of some thousand packets. The kernel drops what does not fit.
const BUFFER_BYTES: usize = 16 << 20;

/// The one reader of a log group.
pub struct PacketLog(AsyncFd<Socket>);

impl PacketLog {
    /// Reads a group on the current runtime.
    ///
    /// # Errors
    /// The kernel lacks `nfnetlink_log`, or the group has a reader.
    pub fn bind(group: u16) -> Result<Self, NetlinkError> {
        let (socket, mut request) = (connect(NETLINK_NETFILTER)?, MessageBatch::default());
        let settings = Attributes::default().bytes(COMMAND, &BIND).bytes(MODE, &COPY_WHOLE_PACKETS);
        request.add(
            "bind a log group",
            CONFIGURE,
            0,
            &nfgenmsg(0, group),
            &settings.be32(QUEUE_THRESHOLD, 1),
        );
        request.send_on(&socket)?;
        socket.set_no_enobufs(true)?;
        // In a user namespace, the default size stays.
        let _ = setsockopt(&socket, sockopt::RcvBufForce, &BUFFER_BYTES);
        Ok(Self(register(socket)?))
    }

    /// Waits for packets. Each starts with its IP header.
    ///
    /// # Errors
    /// The socket failed.
    pub async fn receive(&self) -> io::Result<Vec<Vec<u8>>> {
        let (datagram, _) = self.0.async_io(Interest::READABLE, Socket::recv_from_full).await?;
        let messages = parse_messages(&datagram, nfgenmsg(0, 0).len());
        Ok(messages.filter_map(|message| Some(message.find(PAYLOAD)?.to_vec())).collect())
    }
}
