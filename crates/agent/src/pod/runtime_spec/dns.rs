//! Builds a pod's `/etc/resolv.conf` from its `dnsPolicy` and `dnsConfig`.
//!
//! The cluster's DNS server is the Service `kube-system/kube-dns`, as in Kubernetes. Without that Service,
//! `ClusterFirst` uses the host's file.

use std::fmt::Write as _;

use k8s_openapi::api::core::v1::{PodDNSConfig, PodSpec};

/// The domain of the cluster.
const CLUSTER_DOMAIN: &str = "cluster.local";
/// The limits of common resolvers; further entries are dropped.
const MAX_NAMESERVERS: usize = 3;
const MAX_SEARCHES: usize = 32;

/// The contents of a `resolv.conf`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct ResolvConf {
    nameservers: Vec<String>,
    searches: Vec<String>,
    options: Vec<String>,
}

/// Returns the text of the file, or `None` to use the host's file unchanged.
pub(super) fn resolv_conf(
    spec: &PodSpec,
    namespace: &str,
    server: Option<&str>,
    host: &str,
) -> Option<String> {
    let policy = match spec.dns_policy.as_deref().unwrap_or("ClusterFirst") {
        "ClusterFirst" if spec.host_network == Some(true) => "Default",
        "ClusterFirstWithHostNet" => "ClusterFirst",
        policy => policy,
    };
    let mut resolver = match (policy, server) {
        ("None", _) => ResolvConf::default(),
        ("ClusterFirst", Some(server)) => cluster_resolv_conf(namespace, server, &parse(host)),
        _ if spec.dns_config.is_none() => return None,
        _ => parse(host),
    };
    if let Some(config) = &spec.dns_config {
        apply_dns_config(&mut resolver, config);
    }
    Some(format_resolv_conf(&resolver))
}

fn cluster_resolv_conf(namespace: &str, server: &str, host: &ResolvConf) -> ResolvConf {
    let mut searches = vec![
        format!("{namespace}.svc.{CLUSTER_DOMAIN}"),
        format!("svc.{CLUSTER_DOMAIN}"),
        CLUSTER_DOMAIN.to_owned(),
    ];
    searches.extend(host.searches.iter().cloned());
    ResolvConf { nameservers: vec![server.to_owned()], searches, options: vec!["ndots:5".to_owned()] }
}

fn parse(text: &str) -> ResolvConf {
    let mut resolver = ResolvConf::default();
    for line in text.lines() {
        let mut words = line.split_whitespace().map(str::to_owned);
        match words.next().as_deref() {
            Some("nameserver") => resolver.nameservers.extend(words.next()),
            Some("search") => resolver.searches = words.collect(),
            Some("options") => resolver.options.extend(words),
            _ => {}
        }
    }
    resolver
}

/// Adds the pod's own settings. Its options replace options of the same name.
fn apply_dns_config(resolver: &mut ResolvConf, config: &PodDNSConfig) {
    let append_missing = |list: &mut Vec<String>, extra: &Option<Vec<String>>| {
        for item in extra.iter().flatten() {
            if !list.contains(item) {
                list.push(item.clone());
            }
        }
    };
    append_missing(&mut resolver.nameservers, &config.nameservers);
    append_missing(&mut resolver.searches, &config.searches);
    for option in config.options.iter().flatten() {
        let Some(name) = &option.name else { continue };
        resolver.options.retain(|existing| existing.split(':').next() != Some(name));
        let value = option.value.as_deref().filter(|value| !value.is_empty());
        resolver.options.push(value.map_or_else(|| name.clone(), |value| format!("{name}:{value}")));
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
    use super::*;
    use serde_json::{Value, json};

    const HOST: &str = "# made by hand\nsearch example.org\nnameserver 192.0.2.53\noptions edns0 ndots:1\n";
    const CLUSTER: &str = "search shop.svc.cluster.local svc.cluster.local cluster.local example.org\n\
        nameserver 10.43.0.10\noptions ndots:5\n";

    fn text(spec: Value, server: Option<&str>) -> Option<String> {
        let mut spec = spec;
        spec["containers"] = json!([]);
        resolv_conf(&serde_json::from_value(spec).expect("a spec"), "shop", server, HOST)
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
}
