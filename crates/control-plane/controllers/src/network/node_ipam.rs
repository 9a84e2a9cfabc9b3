//! Node IPAM: assigns a pod CIDR of each family to every node. A single key stands for all nodes, so that no two
//! nodes get the same range. A node for which none is left has the condition `NetworkUnavailable`, and gets no pods.

use std::collections::BTreeMap;

use ipnet::IpNet;
use jiff::Timestamp;
use xebec_apimachinery::ip::{IpFamily, overlaps};
use xebec_apimachinery::object::Object;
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
/// Ends the search in a huge network that one assigned CIDR covers.
const MAX_RANGES: usize = 1 << 20;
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
        let has_waiting_nodes = view
            .settings()
            .pod_cidr
            .families()
            .any(|family| view.count_related(&ObjectLink::NodesWithoutPodCidr(family)) > 0);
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
        let networks = view.settings().pod_cidr;
        let mut free: Vec<_> =
            networks.ranges().map(|network| (network, free_cidrs(view, network))).collect();
        let waiting =
            networks.families().flat_map(|family| view.related(&ObjectLink::NodesWithoutPodCidr(family)));
        let waiting: BTreeMap<String, Object> = waiting.map(|node| (node.name().to_owned(), node)).collect();
        for node in waiting.values().filter(|node| !node.is_terminating()) {
            let had = pod_cidrs(node);
            let missing = free.iter_mut().filter(|(network, _)| {
                had.iter().all(|cidr| cidr.addr().is_ipv4() != network.addr().is_ipv4())
            });
            match missing
                .map(|(network, free)| free.next().ok_or(*network))
                .collect::<Result<Vec<IpNet>, IpNet>>()
            {
                Ok(added) => {
                    let mut new = node.clone();
                    let cidrs = Vec::from_iter(had.iter().chain(&added).map(ToString::to_string));
                    node::spec::POD_CIDR.set(&mut new, &cidrs[0]);
                    node::spec::POD_CIDRS.set(&mut new, cidrs);
                    plan.update(node, new);
                }
                Err(network) => report_exhaustion(view, node, network, now, &mut plan),
            }
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        [vec![ObjectKey::new(NODES, "", ALL_NODES)], view.object_keys(NODES)].concat()
    }
}

fn node_prefix(view: &dyn ClusterView, network: IpNet) -> u8 {
    IpFamily::of(network.addr()).pick(view.settings().node_prefix, ClusterSettings::IPV6_NODE_PREFIX)
}

/// There are none if the network is smaller than a node's range.
fn free_cidrs(view: &dyn ClusterView, network: IpNet) -> impl Iterator<Item = IpNet> {
    let other_sizes = cidrs_of_other_sizes(view);
    network.subnets(node_prefix(view, network)).into_iter().flatten().take(MAX_RANGES).filter(move |cidr| {
        view.count_related(&ObjectLink::NodesWithPodCidr(*cidr)) == 0
            && !other_sizes.iter().any(|other| overlaps(*other, *cidr))
    })
}

fn report_exhaustion(
    view: &dyn ClusterView,
    node: &Object,
    pod_cidr: IpNet,
    now: Timestamp,
    plan: &mut Plan,
) {
    let node_prefix = node_prefix(view, pod_cidr);
    let message = format!(
        "the pod network {pod_cidr} has no /{node_prefix} left for this node: delete a Node that is gone; a larger \
         cluster needs a larger cluster.node_cidr_mask_size, or a larger cluster.pod_cidr from its creation"
    );
    plan.warn_once(view, COMPONENT, node, NO_CIDR_LEFT, message.clone());
    // Its pods go on with one family.
    if !pod_cidrs(node).is_empty() {
        return;
    }
    let mut new = node.clone();
    let condition = NewCondition { kind: NETWORK_UNAVAILABLE, status: True, reason: NO_CIDR_LEFT, message };
    conditions::set(&mut new, &condition, now);
    plan.update_status(node, new);
}

fn has_stale_condition(node: &Object) -> bool {
    conditions::reason(node, NETWORK_UNAVAILABLE) == NO_CIDR_LEFT && !pod_cidrs(node).is_empty()
}

/// The CIDRs that an administrator assigned with another prefix length.
fn cidrs_of_other_sizes(view: &dyn ClusterView) -> Vec<IpNet> {
    let lengths = (0..=128)
        .filter(|length| ![view.settings().node_prefix, ClusterSettings::IPV6_NODE_PREFIX].contains(length));
    let nodes: Vec<Object> =
        lengths.flat_map(|length| view.related(&ObjectLink::NodesWithPrefixLength(length))).collect();
    nodes.iter().flat_map(pod_cidrs).collect()
}

pub(crate) fn pod_cidrs(node: &Object) -> Vec<IpNet> {
    let primary = node::spec::POD_CIDR.get(node);
    let others = node::spec::POD_CIDRS.get(node).filter(|other| *other != primary);
    std::iter::once(primary).chain(others).filter_map(|cidr| cidr.parse().ok()).collect()
}

#[cfg(test)]
mod tests;
