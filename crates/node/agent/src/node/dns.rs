//! Who resolves names on this node: the contents of a `resolv.conf`, and the pods that are DNS servers.

use std::net::IpAddr;

use xebec_apimachinery::object::Object;

/// The contents of a `resolv.conf`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ResolvConf {
    pub(crate) nameservers: Vec<String>,
    pub(crate) searches: Vec<String>,
    pub(crate) options: Vec<String>,
}

impl ResolvConf {
    /// Whether a name ends with a search domain from outside the cluster, so that a resolver may have made it up.
    pub(crate) fn may_have_extended(&self, name: &str) -> bool {
        let zone = self.searches.iter().find_map(|domain| domain.strip_prefix("svc."));
        let mut outside =
            self.searches.iter().filter(|domain| zone.is_none_or(|zone| !domain.ends_with(zone)));
        outside.any(|domain| {
            let domain = domain.trim_end_matches('.').to_ascii_lowercase();
            name.strip_suffix(&domain).is_some_and(|rest| rest.ends_with('.'))
        })
    }

    /// The first nameserver, if all are on loopback.
    pub(crate) fn loopback_resolver(&self) -> Option<IpAddr> {
        let mut addresses = self.nameservers.iter().filter_map(|text| text.parse::<IpAddr>().ok());
        if addresses.clone().all(|address| address.is_loopback()) { addresses.next() } else { None }
    }

    /// The complete names that a resolver tries, in its order.
    pub(crate) fn candidates(&self, name: &str) -> Vec<String> {
        if let Some(absolute) = name.strip_suffix('.') {
            return vec![absolute.to_owned()];
        }
        let dots =
            self.options.iter().find_map(|option| option.strip_prefix("ndots:")?.parse().ok()).unwrap_or(1);
        let mut names: Vec<String> = self.searches.iter().map(|domain| format!("{name}.{domain}")).collect();
        names.insert(if name.matches('.').count() >= dots { 0 } else { names.len() }, name.to_owned());
        names
    }
}

pub(crate) fn parse(text: &str) -> ResolvConf {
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

/// Whether a pod is one of the cluster's DNS servers: a built-in one, or a replacement.
pub(crate) fn is_dns_server(pod: &Object) -> bool {
    pod.namespace() == "kube-system" && pod.labels().any(|label| label == ("k8s-app", "kube-dns"))
}
