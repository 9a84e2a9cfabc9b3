//! Tells when to check the host's network configuration, which other programs change too.
//!
//! The kernel's notifications only wake the caller, who then compares the whole state. A lost one
//! therefore does no harm. The caller must write only differences, or it would wake itself forever.

use std::future::poll_fn;
use std::io;
use std::task::Poll;
use std::time::Duration;

use netlink_sys::Socket;
use nix::libc;
use nix::libc::{NETLINK_KOBJECT_UEVENT, NETLINK_NETFILTER, NETLINK_ROUTE};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::time::{Instant, sleep_until, timeout_at};
use xebec_host::wakeups::next_tick_at;

/// Lets the other program finish, and bounds the rate of checks.
const SETTLE_TIME: Duration = Duration::from_millis(500);
/// The interval of checks without a notification. iptables-legacy sends none.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// More notifications than a socket's buffer holds.
const MAX_DISCARDED: usize = 4096;

const ROUTE_GROUPS: [u32; 7] = [
    libc::RTNLGRP_LINK,
    libc::RTNLGRP_IPV4_ROUTE,
    libc::RTNLGRP_IPV4_RULE,
    libc::RTNLGRP_IPV4_NETCONF,
    libc::RTNLGRP_IPV6_ROUTE,
    libc::RTNLGRP_IPV6_RULE,
    libc::RTNLGRP_IPV6_NETCONF,
];
/// The routes tell which address is that of the default route.
const ADDRESS_GROUPS: [u32; 4] =
    [libc::RTNLGRP_IPV4_IFADDR, libc::RTNLGRP_IPV6_IFADDR, libc::RTNLGRP_IPV4_ROUTE, libc::RTNLGRP_LINK];
const NETFILTER_GROUPS: [u32; 1] = [libc::NFNLGRP_NFTABLES as u32];
/// The kernel's events about devices and modules.
const UEVENT_GROUPS: [u32; 1] = [1];

/// Watches links, routes, routing rules, the sysctls of forwarding, nftables, and kernel modules.
pub struct NetworkWatch {
    sockets: Vec<AsyncFd<Socket>>,
    next_check: Instant,
    settle_time: Duration,
}

impl NetworkWatch {
    /// Subscribes to the kernel's notifications. If that fails, only the periodic check remains.
    pub fn start() -> Self {
        Self::start_with(&[
            (NETLINK_ROUTE, &ROUTE_GROUPS),
            (NETLINK_NETFILTER, &NETFILTER_GROUPS),
            (NETLINK_KOBJECT_UEVENT, &UEVENT_GROUPS),
        ])
    }

    /// Watches only what decides the host's addresses. That needs no privilege.
    pub fn start_for_addresses() -> Self {
        Self::start_with(&[(NETLINK_ROUTE, &ADDRESS_GROUPS)])
    }

    fn start_with(groups_by_protocol: &[(i32, &[u32])]) -> Self {
        let sockets = groups_by_protocol.iter().map(|(protocol, groups)| subscribe(*protocol, groups));
        let sockets = sockets
            .collect::<io::Result<_>>()
            .inspect_err(|error| tracing::warn!(%error, "cannot watch the host's network; polling it"));
        Self {
            sockets: sockets.unwrap_or_default(),
            next_check: next_tick_at(CHECK_INTERVAL),
            settle_time: SETTLE_TIME,
        }
    }

    /// Sets how long after a notification the check is due, for a check that is cheap and urgent.
    pub fn with_settle_time(self, settle_time: Duration) -> Self {
        Self { settle_time, ..self }
    }

    /// Waits until a check is due. Canceling the wait neither loses nor delays the check.
    pub async fn check_due(&mut self) {
        let notification = poll_fn(|context| {
            let is_readable = self.sockets.iter().any(|socket| socket.poll_read_ready(context).is_ready());
            if is_readable { Poll::Ready(()) } else { Poll::Pending }
        });
        if timeout_at(self.next_check, notification).await.is_ok() {
            self.next_check = self.next_check.min(Instant::now() + self.settle_time);
            sleep_until(self.next_check).await;
        }
        self.sockets.iter().for_each(discard_notifications);
        self.next_check = next_tick_at(CHECK_INTERVAL);
    }
}

fn subscribe(protocol: i32, groups: &[u32]) -> io::Result<AsyncFd<Socket>> {
    let socket = Socket::new(protocol)?;
    socket.bind_auto()?;
    socket.set_nonblocking(true)?;
    socket.set_no_enobufs(true)?;
    for group in groups {
        socket.add_membership(*group)?;
    }
    register(socket)
}

#[allow(unsafe_code, reason = "tokio has no safe way to watch a foreign socket")]
pub(crate) fn register(socket: Socket) -> io::Result<AsyncFd<Socket>> {
    // SAFETY: the socket owns its descriptor, and nothing replaces or closes it.
    Ok(unsafe { AsyncFd::register_with_interest(socket, Interest::READABLE) }?)
}

fn discard_notifications(socket: &AsyncFd<Socket>) {
    for _ in 0..MAX_DISCARDED {
        // The kernel drops the part of a datagram that does not fit.
        if socket.try_io(Interest::READABLE, |socket| socket.recv(&mut [0; 1], 0)).is_err() {
            return;
        }
    }
}
