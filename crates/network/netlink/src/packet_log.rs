//! Receives copies of the packets that a rule sends to a log group.
//!
//! The numbers are from `linux/netfilter/nfnetlink_log.h`.

use std::io;
use std::os::fd::{AsFd as _, OwnedFd};

use netlink_sys::Socket;
use nix::libc::NETLINK_NETFILTER;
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
const PACKET_HEADER: u16 = 1;
const PAYLOAD: u16 = 9;
const INPUT_HOOK: u8 = 1;
const BIND: [u8; 1] = [1];
const COPY_WHOLE_PACKETS: [u8; 6] = [0, 0, 0xff, 0xff, 2, 0];
/// Room for a burst of some thousand packets. The kernel drops what does not fit.
const BUFFER_BYTES: usize = 16 << 20;

/// A copy of a packet.
pub struct LoggedPacket {
    /// The packet, from its IP header on.
    pub bytes: Vec<u8>,
    /// Whether the rule that has logged it is at the hook `input`.
    pub is_from_input: bool,
}

/// The one reader of a log group.
pub struct PacketLog(AsyncFd<Socket>);

impl PacketLog {
    /// Opens the socket of a group. Packets wait in it for a reader.
    ///
    /// # Errors
    /// The kernel lacks `nfnetlink_log`, or the group has a reader.
    pub fn bind(group: u16) -> Result<OwnedFd, NetlinkError> {
        let socket = connect(NETLINK_NETFILTER)?;
        let mut request = MessageBatch::default();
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
        Ok(socket.as_fd().try_clone_to_owned()?)
    }

    /// Reads a socket from [`Self::bind`] on the current runtime.
    ///
    /// # Errors
    /// The runtime cannot watch it.
    pub fn new(socket: OwnedFd) -> io::Result<Self> {
        Ok(Self(register(Socket::from(socket))?))
    }

    /// Waits for packets.
    ///
    /// # Errors
    /// The socket failed.
    pub async fn receive(&self) -> io::Result<Vec<LoggedPacket>> {
        let (datagram, _) = self.0.async_io(Interest::READABLE, Socket::recv_from_full).await?;
        let messages = parse_messages(&datagram, nfgenmsg(0, 0).len());
        let packets = messages.filter_map(|message| {
            let [_, _, hook, _] = message.find_array(PACKET_HEADER)?;
            Some(LoggedPacket { bytes: message.find(PAYLOAD)?.to_vec(), is_from_input: hook == INPUT_HOOK })
        });
        Ok(packets.collect())
    }
}
