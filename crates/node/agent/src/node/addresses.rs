//! The addresses of this node: the configured one, and in a cluster with two IP families one of the other.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use xebec_apimachinery::ip::{IpFamily, is_special};
use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_model::{node, node_address};
use xebec_netlink::list_host_addresses;

const MAX_LINK_NETWORKS: usize = 64;

/// The addresses that pods see as those of their host.
#[derive(Clone)]
pub(crate) struct NodeAddresses {
    pub(crate) primary: IpAddr,
    pub(crate) own_node: Arc<Cache>,
}

impl NodeAddresses {
    pub(crate) fn all(&self) -> Vec<IpAddr> {
        let nodes = self.own_node.list();
        let secondary = nodes
            .iter()
            .flat_map(|node| internal_ips(node))
            .find(|other| other.is_ipv4() != self.primary.is_ipv4());
        std::iter::once(self.primary).chain(secondary).collect()
    }
}

pub(crate) fn internal_ips(node: &Object) -> impl Iterator<Item = IpAddr> {
    let entries =
        node::status::ADDRESSES.get(node).filter(|entry| node_address::TYPE.get(entry) == "InternalIP");
    entries.filter_map(|entry| node_address::ADDRESS.get(entry).parse().ok())
}

/// An address of the other family on the interface of the primary one, if the node's pods have that family. The reported one
/// stays for as long as it can.
pub(super) fn find_secondary(primary: IpAddr, stored: &Object) -> Option<IpAddr> {
    let family = IpFamily::of(primary).other();
    node::spec::POD_CIDRS.get(stored).find_map(|range| family.parse_address(range.split('/').next()?))?;
    let all = list_host_addresses().ok()?;
    let interface = &all.iter().find(|it| it.network.addr() == primary)?.interface;
    let beside =
        all.iter().filter(|it| it.is_stable && it.interface == *interface).map(|it| it.network.addr());
    beside
        .filter(|it| family.has(*it) && !is_special(*it))
        .min_by_key(|it| (internal_ips(stored).all(|known| known != *it), *it))
}

/// The networks in which the host has neighbors. `None` if there are too many to tell every other node.
pub(super) fn describe_link_networks() -> Option<String> {
    let networks =
        list_host_addresses().ok()?.into_iter().filter(|it| it.has_neighbors).map(|it| it.network.trunc());
    let shared = networks.filter(|network| network.prefix_len() < network.max_prefix_len());
    let texts = BTreeSet::from_iter(shared.map(|network| network.to_string()));
    (texts.len() <= MAX_LINK_NETWORKS).then(|| Vec::from_iter(texts).join(" "))
}
