//! Node IPAM: assigns a pod CIDR to every node. A single key stands for all nodes, so that no two
//! nodes get the same range. A node for which none is left has the condition `NetworkUnavailable`, and gets no pods.

use std::collections::BTreeSet;

use ipnet::Ipv4Net;
use jiff::Timestamp;
use xebec_api::object::Object;
use xebec_model::ConditionStatus::True;
use xebec_model::node;

use crate::conditions::{self, NewCondition};
use crate::controller::{Controller, ObjectKey};
use crate::object_link::ObjectLink;
use crate::plan::Plan;
use crate::resources::NODES;
use crate::view::{ClusterSettings, ClusterView};

const COMPONENT: &str = "node-ipam-controller";
const ALL_NODES: &str = "*";
const NETWORK_UNAVAILABLE: &str = "NetworkUnavailable";
const NO_CIDR_LEFT: &str = "CIDRNotAvailable";

/// The node IPAM controller.
pub(crate) struct NodeIpam;

impl Controller for NodeIpam {
    fn name(&self) -> &'static str {
        "node-ipam"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        if resource != NODES {
            return Vec::new();
        }
        // The deletion of any node may free a range.
        let has_waiting_nodes = view.count_related(&ObjectLink::NodesWithoutPodCidr) > 0;
        let names =
            [has_waiting_nodes.then_some(ALL_NODES), has_stale_condition(object).then(|| object.name())];
        names.into_iter().flatten().map(|name| ObjectKey::new(NODES, "", name)).collect()
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        if key.name != ALL_NODES {
            if let Some(node) = view.get(NODES, "", &key.name).filter(has_stale_condition) {
                let mut new = node.clone();
                conditions::remove(&mut new, NETWORK_UNAVAILABLE);
                plan.update_status(&node, new);
            }
            return plan;
        }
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
                report_exhaustion(view, node, now, &mut plan);
                continue;
            };
            let mut new = node.clone();
            node::spec::POD_CIDR.set(&mut new, cidr.to_string());
            node::spec::POD_CIDRS.set(&mut new, [cidr.to_string()]);
            plan.update(node, new);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        [vec![ObjectKey::new(NODES, "", ALL_NODES)], view.object_keys(NODES)].concat()
    }
}

fn report_exhaustion(view: &dyn ClusterView, node: &Object, now: Timestamp, plan: &mut Plan) {
    let ClusterSettings { pod_cidr, node_prefix, .. } = view.settings();
    let message = format!(
        "the pod network {pod_cidr} has no /{node_prefix} left for this node: delete a Node that is gone; a larger \
         cluster needs a larger cluster.node_cidr_mask_size, or a larger cluster.pod_cidr from its creation"
    );
    plan.warn_once(view, COMPONENT, node, NO_CIDR_LEFT, message.clone());
    let mut new = node.clone();
    let condition = NewCondition { kind: NETWORK_UNAVAILABLE, status: True, reason: NO_CIDR_LEFT, message };
    conditions::set(&mut new, &condition, now);
    plan.update_status(node, new);
}

fn has_stale_condition(node: &Object) -> bool {
    conditions::reason(node, NETWORK_UNAVAILABLE) == NO_CIDR_LEFT && !pod_cidrs(node).is_empty()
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
