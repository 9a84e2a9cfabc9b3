//! Reads the host's resolvers from /etc/resolv.conf, which the node's agent keeps current.

use std::net::{IpAddr, SocketAddr};

use xebec_host::wakeups::FileWatch;

use super::Forwarder;
use crate::config::DnsConfig;

/// The C library uses at most three.
const MAX_UPSTREAMS: usize = 3;
const DNS_PORT: u16 = 53;

/// Keeps a forwarder's resolvers equal to those of the file.
pub(crate) struct ResolvConfWatch<'a> {
    config: &'a DnsConfig,
    forwarder: &'a Forwarder,
    applied: String,
}

impl<'a> ResolvConfWatch<'a> {
    /// Applies the file as it is now.
    pub(crate) fn start(config: &'a DnsConfig, forwarder: &'a Forwarder) -> Self {
        let mut watch = Self { config, forwarder, applied: String::new() };
        watch.apply_change();
        watch
    }

    /// Never returns.
    pub(crate) async fn run(mut self) {
        let mut changes = FileWatch::start(&self.config.resolv_conf);
        loop {
            self.apply_change();
            changes.check_due().await;
        }
    }

    /// An empty or missing file changes nothing: somebody is about to write it.
    fn apply_change(&mut self) {
        let text = std::fs::read_to_string(&self.config.resolv_conf).unwrap_or_default();
        if text.is_empty() || text == self.applied {
            return;
        }
        let upstreams = read_upstreams(&text, &self.config.own_addresses);
        tracing::info!(?upstreams, "forwarding other names to these resolvers");
        self.forwarder.set_host_upstreams(upstreams);
        self.applied = text;
    }
}

/// The resolvers in order. Skips `own_addresses`, which would cause a forwarding loop, and loopback
/// addresses, where nothing listens in a pod.
fn read_upstreams(resolv_conf: &str, own_addresses: &[IpAddr]) -> Vec<SocketAddr> {
    let mut upstreams = Vec::new();
    for line in resolv_conf.lines() {
        let mut words = line.split_whitespace();
        if words.next() != Some("nameserver") {
            continue;
        }
        let Some(address) = words.next().and_then(|word| word.parse::<IpAddr>().ok()) else { continue };
        if own_addresses.contains(&address) || address.is_loopback() || address.is_unspecified() {
            tracing::warn!(%address, "ignoring a nameserver that points back to this server");
        } else if !upstreams.contains(&SocketAddr::new(address, DNS_PORT)) {
            upstreams.push(SocketAddr::new(address, DNS_PORT));
        }
    }
    upstreams.truncate(MAX_UPSTREAMS);
    upstreams
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_other_hosts_are_upstreams() {
        let text = "# by hand\nsearch a.test\nnameserver 10.43.0.10\nnameserver 127.0.0.53\nnameserver\n\
            nameserver 192.0.2.1 # first\nnameserver x\nnameserver 2001:db8::1\nnameserver 192.0.2.1\n\
            nameserver 192.0.2.2\nnameserver 192.0.2.3\n";
        let upstreams = read_upstreams(text, &["10.43.0.10".parse().expect("an address")]);
        let upstreams: Vec<String> = upstreams.iter().map(ToString::to_string).collect();
        assert_eq!(upstreams, ["192.0.2.1:53", "[2001:db8::1]:53", "192.0.2.2:53"]);
    }
}
