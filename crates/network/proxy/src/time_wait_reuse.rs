//! Lets the node reuse ports in TIME-WAIT for new connections.
//!
//! A connection that the client closes occupies its port for a minute. Clients from outside reach
//! endpoints on other nodes from the node's one address, so about 470 connections a second
//! would use up the ports. With TCP timestamps a port is safe to reuse after a second (RFC 6191),
//! but by default the kernel does so only on loopback.
//!
//! The sysctl `tcp_tw_reuse` affects the connections that the node opens, and no others. A value
//! other than the default is the administrator's choice and stays.

use std::fs;
use std::path::Path;

/// Where the sysctls are: in the proxy's pod, whose own /proc is read-only, and on a host.
const SYSCTL_FOLDERS: [&str; 2] = ["/run/xebec/ipv4", "/proc/sys/net/ipv4"];
const SYSCTL: &str = "tcp_tw_reuse";
/// Reuse on loopback only, the kernel's default.
const LOOPBACK_ONLY: &str = "2";
const EVERYWHERE: &str = "1";

/// Enables the reuse of ports until it is dropped.
#[derive(Debug)]
pub(crate) struct TimeWaitReuse {
    /// Whether this proxy or a predecessor has changed the value.
    pub(crate) changed: bool,
}

impl TimeWaitReuse {
    pub(crate) fn enable() -> Self {
        Self { changed: change_sysctl(LOOPBACK_ONLY, EVERYWHERE) }
    }
}

impl Drop for TimeWaitReuse {
    fn drop(&mut self) {
        if self.changed {
            change_sysctl(EVERYWHERE, LOOPBACK_ONLY);
        }
    }
}

/// Restores the default after a proxy was killed, even though that proxy may not have changed the
/// value.
pub(crate) fn restore_default() {
    change_sysctl(EVERYWHERE, LOOPBACK_ONLY);
}

/// Changes the value if it is `from`. Returns whether it did.
fn change_sysctl(from: &str, to: &str) -> bool {
    let Some(setting) =
        SYSCTL_FOLDERS.iter().map(|folder| Path::new(folder).join(SYSCTL)).find(|path| path.exists())
    else {
        return false;
    };
    let current = fs::read_to_string(&setting).unwrap_or_default();
    if current.trim() != from {
        return false;
    }
    if let Err(error) = fs::write(&setting, to) {
        tracing::warn!(%error, "cannot set net.ipv4.tcp_tw_reuse: many short connections may exhaust the ports");
        return false;
    }
    true
}
