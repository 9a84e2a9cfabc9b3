//! Selects the host's resolv.conf whose nameservers pods can reach.

use std::fs;
use std::net::IpAddr;

/// The file that the host uses.
const HOST_FILE: &str = "/etc/resolv.conf";
/// The upstream nameservers of systemd-resolved. The host's file then names only a stub on the
/// loopback interface, which pods cannot reach.
const SYSTEMD_RESOLVED_FILE: &str = "/run/systemd/resolve/resolv.conf";

/// Returns the resolv.conf for pods. Empty if the host has none.
pub fn host_resolv_conf() -> String {
    let host = fs::read_to_string(HOST_FILE).unwrap_or_default();
    choose(host, || fs::read_to_string(SYSTEMD_RESOLVED_FILE).ok())
}

fn choose(host: String, upstream: impl FnOnce() -> Option<String>) -> String {
    let loopback_only = |text: &str| {
        let mut found = nameservers(text).peekable();
        found.peek().is_some() && found.all(|address| address.is_loopback())
    };
    if !loopback_only(&host) {
        return host;
    }
    let upstream = upstream().filter(|text| nameservers(text).any(|address| !address.is_loopback()));
    upstream.unwrap_or(host)
}

fn nameservers(text: &str) -> impl Iterator<Item = IpAddr> + '_ {
    text.lines().filter_map(|line| {
        let mut words = line.split_whitespace();
        let address = words.next().filter(|word| *word == "nameserver").and(words.next())?;
        // IPv6 addresses may have a zone: fe80::1%eth0.
        address.split('%').next()?.parse().ok()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loopback_stub_is_replaced_by_its_upstreams() {
        let stub = "# by systemd-resolved\nnameserver 127.0.0.53\noptions edns0\nsearch a.test\n";
        let upstream = "nameserver 192.0.2.53\nnameserver fe80::1%eth0\nsearch a.test\n";
        let chosen = |host: &str, other: Option<&str>| choose(host.to_owned(), || other.map(str::to_owned));
        assert_eq!(chosen(stub, Some(upstream)), upstream);
        for useless in [None, Some(""), Some("nameserver ::1\n")] {
            assert_eq!(chosen(stub, useless), stub);
        }
        for host in ["nameserver 127.0.0.1\nnameserver 192.0.2.1\n", "search a.test\n", "nameserver x\n", ""]
        {
            assert_eq!(choose(host.to_owned(), || panic!("the upstream file must not be read")), host);
        }
    }
}
