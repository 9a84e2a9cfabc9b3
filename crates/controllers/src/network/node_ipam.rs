//! Node IPAM: assigns a pod CIDR to every node. A single key stands for all nodes, so that no two
//! nodes get the same range.

use std::collections::BTreeSet;

use ipnet::Ipv4Net;
use jiff::Timestamp;
use xebec_api::object::Object;
use xebec_model::node;

use crate::controller::{Controller, ObjectKey};
use crate::object_link::ObjectLink;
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
        let other_sizes = cidrs_of_other_sizes(view);
        let is_free = |cidr: &Ipv4Net| {
            view.count_related(&ObjectLink::NodesWithPodCidr(*cidr)) == 0
                && !other_sizes.iter().any(|other| other.contains(cidr) || cidr.contains(other))
        };
        // There are none if the cluster's pod network is smaller than a node's range.
        let mut free = network.subnets(settings.node_prefix).into_iter().flatten().filter(is_free);
        for node in
            view.related(&ObjectLink::NodesWithoutPodCidr).iter().filter(|node| !node.is_terminating())
        {
            let Some(cidr) = free.next() else {
                let message =
                    format!("No pod CIDR is left for node {} in {}", node.name(), settings.pod_cidr);
                plan.record(COMPONENT, node, "CIDRNotAvailable", message);
                continue;
            };
            let mut new = node.clone();
            node::spec::POD_CIDR.set(&mut new, cidr.to_string());
            node::spec::POD_CIDRS.set(&mut new, [cidr.to_string()]);
            plan.update(node, new);
        }
        plan
    }

    fn initial_keys(&self, _view: &dyn ClusterView) -> Vec<ObjectKey> {
        vec![ObjectKey::new(NODES, "", "*")]
    }
}

/// The CIDRs that an administrator assigned with another prefix length.
fn cidrs_of_other_sizes(view: &dyn ClusterView) -> Vec<Ipv4Net> {
    let lengths = (0..=32).filter(|length| *length != view.settings().node_prefix);
    let nodes: Vec<Object> =
        lengths.flat_map(|length| view.related(&ObjectLink::NodesWithPrefixLength(length))).collect();
    nodes.iter().flat_map(pod_cidrs).filter_map(|cidr| cidr.parse().ok()).collect()
}

pub(crate) fn pod_cidrs(node: &Object) -> BTreeSet<&str> {
    let primary = node::spec::POD_CIDR.non_empty(node);
    node::spec::POD_CIDRS.get(node).chain(primary).collect()
}

#[cfg(test)]
mod tests;
