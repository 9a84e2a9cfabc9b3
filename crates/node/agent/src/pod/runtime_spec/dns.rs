//! Builds a pod's `/etc/resolv.conf` from its `dnsPolicy` and `dnsConfig`.
//!
//! The cluster's DNS server is the Service `kube-system/kube-dns`, as in Kubernetes. Without that Service,
//! `ClusterFirst` uses the host's file.
//!
//! No pod reaches a resolver on its host's loopback address. In its place, the DNS servers get the proxy's
//! [relay](xebec_service_routes::host_resolver), and other pods get the DNS servers.

use std::fmt::Write as _;

use xebec_apimachinery::ip::IpFamily;
use xebec_apimachinery::object::Object;
use xebec_model::{DnsPolicy, PodDnsConfig, pod, pod_dns_config, pod_dns_config_option};
use xebec_service_routes::host_resolver::relay_address;

use crate::node::dns::{ResolvConf, is_dns_server, parse};

/// The limits of common resolvers; further entries are dropped.
const MAX_NAMESERVERS: usize = 3;
const MAX_SEARCHES: usize = 32;

/// Returns the text of the file, or `None` to use the host's file unchanged.
pub(super) fn resolv_conf(pod: &Object, domain: &str, server: Option<&str>, host: &str) -> Option<String> {
    let is_cluster_first = match pod::spec::DNS_POLICY.find(pod) {
        Some(DnsPolicy::ClusterFirst) | None => !pod::is_host_network(pod),
        Some(DnsPolicy::ClusterFirstWithHostNet) => true,
        Some(DnsPolicy::Default | DnsPolicy::None) => false,
    };
    let host = parse(host);
    let mut resolver = match server {
        _ if pod::spec::DNS_POLICY.is(pod, DnsPolicy::None) => ResolvConf::default(),
        Some(server) if is_cluster_first => cluster_resolv_conf(pod.namespace(), domain, server, &host),
        Some(server) if !pod::is_host_network(pod) && host.loopback_resolver().is_some() => {
            let relay = relay_address(server.parse().map(IpFamily::of).unwrap_or_default());
            let nameserver = if is_dns_server(pod) { relay.to_string() } else { server.to_owned() };
            ResolvConf { nameservers: vec![nameserver], ..host }
        }
        _ if !pod::spec::DNS_CONFIG.is_set(pod) => return None,
        _ => host,
    };
    apply_dns_config(&mut resolver, pod::spec::DNS_CONFIG.get(pod));
    Some(format_resolv_conf(&resolver))
}

fn cluster_resolv_conf(namespace: &str, domain: &str, server: &str, host: &ResolvConf) -> ResolvConf {
    let mut searches = vec![format!("{namespace}.svc.{domain}"), format!("svc.{domain}"), domain.to_owned()];
    searches.extend(host.searches.iter().cloned());
    ResolvConf { nameservers: vec![server.to_owned()], searches, options: vec!["ndots:5".to_owned()] }
}

/// Adds the pod's own settings. Its options replace options of the same name.
fn apply_dns_config(resolver: &mut ResolvConf, config: &PodDnsConfig) {
    for (list, extra) in [
        (&mut resolver.nameservers, pod_dns_config::NAMESERVERS),
        (&mut resolver.searches, pod_dns_config::SEARCHES),
    ] {
        for item in extra.get(config) {
            if !list.iter().any(|known| known == item) {
                list.push(item.to_owned());
            }
        }
    }
    for option in pod_dns_config::OPTIONS.get(config) {
        let Some(name) = pod_dns_config_option::NAME.find(option) else { continue };
        resolver.options.retain(|existing| existing.split(':').next() != Some(name));
        let value = pod_dns_config_option::VALUE.non_empty(option);
        resolver.options.push(value.map_or_else(|| name.to_owned(), |value| format!("{name}:{value}")));
    }
}

fn format_resolv_conf(resolver: &ResolvConf) -> String {
    let mut text = String::new();
    let list = |items: &[String], limit: usize| items[..items.len().min(limit)].join(" ");
    if !resolver.searches.is_empty() {
        // Writing to a `String` cannot fail, here and below.
        let _ = writeln!(text, "search {}", list(&resolver.searches, MAX_SEARCHES));
    }
    for server in resolver.nameservers.iter().take(MAX_NAMESERVERS) {
        let _ = writeln!(text, "nameserver {server}");
    }
    if !resolver.options.is_empty() {
        let _ = writeln!(text, "options {}", list(&resolver.options, usize::MAX));
    }
    text
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};

    use super::*;

    const HOST: &str = "# made by hand\nsearch example.org\nnameserver 192.0.2.53\noptions edns0 ndots:1\n";
    const CLUSTER: &str = "search shop.svc.cluster.local svc.cluster.local cluster.local example.org\n\
        nameserver 10.43.0.10\noptions ndots:5\n";

    fn text(spec: Value, server: Option<&str>) -> Option<String> {
        resolv_conf(
            &Object::from_typed(&json!({"metadata": {"namespace": "shop"}, "spec": spec})),
            "cluster.local",
            server,
            HOST,
        )
    }

    #[test]
    fn cluster_dns_comes_first_if_it_exists() {
        let server = Some("10.43.0.10");
        assert_eq!(text(json!({}), server).as_deref(), Some(CLUSTER));
        assert_eq!(text(json!({}), None), None, "the host's file until there is a server");
        assert_eq!(text(json!({"hostNetwork": true}), server), None);
        let with_host = json!({"hostNetwork": true, "dnsPolicy": "ClusterFirstWithHostNet"});
        assert_eq!(text(with_host, server).as_deref(), Some(CLUSTER));
        assert_eq!(text(json!({"dnsPolicy": "Default"}), server), None);
    }

    #[test]
    fn dns_config_of_the_pod_is_added() {
        let config = json!({"nameservers": ["192.0.2.1"], "searches": ["a.test", "example.org"],
            "options": [{"name": "ndots", "value": "2"}, {"name": "rotate"}]});
        let spec = |policy: &str| json!({"dnsPolicy": policy, "dnsConfig": config});
        let pod_only = "search a.test example.org\nnameserver 192.0.2.1\noptions ndots:2 rotate\n";
        assert_eq!(text(spec("None"), None).as_deref(), Some(pod_only));
        let both = "search example.org a.test\nnameserver 192.0.2.53\nnameserver 192.0.2.1\n\
            options edns0 ndots:2 rotate\n";
        assert_eq!(text(spec("Default"), None).as_deref(), Some(both));
        assert_eq!(text(spec("ClusterFirst"), None).as_deref(), Some(both));
    }

    #[test]
    fn only_pods_in_the_hosts_network_keep_its_loopback_resolver() {
        let text = |app: &str, is_on_host: bool| {
            let pod = json!({"metadata": {"namespace": "kube-system", "labels": {"k8s-app": app}},
                "spec": {"dnsPolicy": "Default", "hostNetwork": is_on_host}});
            resolv_conf(&Object::from_typed(&pod), "cluster.local", Some("10.43.0.10"), "nameserver ::1")
        };
        assert_eq!(text("kube-dns", false).as_deref(), Some("nameserver 169.254.1.53\n"));
        assert_eq!(text("other", false).as_deref(), Some("nameserver 10.43.0.10\n"));
        assert_eq!(text("other", true), None);
    }
}
