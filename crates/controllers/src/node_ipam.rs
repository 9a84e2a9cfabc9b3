//! Node IPAM: assigns a pod CIDR to every node. A single key stands for all nodes, so that no two
//! nodes get the same range.

use std::collections::BTreeSet;

use ipnet::Ipv4Net;
use jiff::Timestamp;
use xebec_api::object::Object;

use crate::controller::{Controller, ObjectKey};
use crate::fields::node;
use crate::plan::Plan;
use crate::resources::NODES;
use crate::view::ClusterView;

const COMPONENT: &str = "node-ipam-controller";

/// The node IPAM controller.
pub(crate) struct NodeIpam;

impl Controller for NodeIpam {
    fn name(&self) -> &'static str {
        "node-ipam"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        if resource == NODES && pod_cidrs(object).is_empty() { self.initial_keys(view) } else { Vec::new() }
    }

    fn reconcile(&self, view: &dyn ClusterView, _key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let settings = view.settings();
        let Ok(network) = settings.pod_cidr.parse::<Ipv4Net>() else { return plan };
        let nodes = view.list(NODES, None);
        let taken = nodes.iter().flat_map(pod_cidrs).filter_map(|cidr| cidr.parse::<Ipv4Net>().ok());
        // CIDRs that an administrator assigned may have another prefix length.
        let (taken, other_sizes): (Vec<Ipv4Net>, Vec<Ipv4Net>) =
            taken.partition(|cidr| cidr.prefix_len() == settings.node_prefix);
        let mut taken = BTreeSet::from_iter(taken);
        let is_free = |taken: &BTreeSet<Ipv4Net>, cidr: &Ipv4Net| {
            !taken.contains(cidr)
                && !other_sizes.iter().any(|other| other.contains(cidr) || cidr.contains(other))
        };
        for node in nodes.iter().filter(|node| pod_cidrs(node).is_empty() && !node.is_terminating()) {
            // There are none if the cluster's pod network is smaller than a node's range.
            let mut subnets = network.subnets(settings.node_prefix).into_iter().flatten();
            let Some(cidr) = subnets.find(|cidr| is_free(&taken, cidr)) else {
                let message =
                    format!("No pod CIDR is left for node {} in {}", node.name(), settings.pod_cidr);
                plan.record(COMPONENT, node, "CIDRNotAvailable", message);
                continue;
            };
            let mut new = node.clone();
            node::POD_CIDR.set(&mut new, cidr.to_string());
            node::POD_CIDRS.set(&mut new, vec![&cidr.to_string()]);
            plan.update(node, new);
            taken.insert(cidr);
        }
        plan
    }

    fn initial_keys(&self, _view: &dyn ClusterView) -> Vec<ObjectKey> {
        vec![ObjectKey::new(NODES, "", "*")]
    }
}

fn pod_cidrs(node: &Object) -> BTreeSet<&str> {
    let primary = node::POD_CIDR.find(node).filter(|cidr| !cidr.is_empty());
    node::POD_CIDRS.iter(node).chain(primary).collect()
}

#[cfg(test)]
mod tests;
