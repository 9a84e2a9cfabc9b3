//! On which nodes a DaemonSet runs pods, and the pod for a node.

use serde_json::json;
use xebec_api::object::Object;
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::taint::{Toleration, taints, tolerations};
use xebec_model::untyped::pod::is_host_network;

use super::RolloutContext;
use crate::controller_revisions::HASH_LABEL;
use crate::fields::{node_selector, object, pod};
use crate::pods;

/// Whether a DaemonSet runs a pod on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Placement {
    /// The node should run a pod.
    Run,
    /// The node gets no new pod, but an existing one may stay.
    Keep,
    /// The node may not run a pod.
    Evict,
}

/// Tolerations that every daemon pod has, as in Kubernetes.
const DEFAULT_TOLERATIONS: [(&str, &str); 6] = [
    ("node.kubernetes.io/not-ready", "NoExecute"),
    ("node.kubernetes.io/unreachable", "NoExecute"),
    ("node.kubernetes.io/disk-pressure", "NoSchedule"),
    ("node.kubernetes.io/memory-pressure", "NoSchedule"),
    ("node.kubernetes.io/pid-pressure", "NoSchedule"),
    ("node.kubernetes.io/unschedulable", "NoSchedule"),
];

/// What a set's template asks of a node, parsed once for many nodes.
pub(super) struct PlacementRules {
    required_node: String,
    affinity: NodeAffinity,
    tolerations: Vec<Toleration>,
}

impl PlacementRules {
    pub(super) fn new(set: &Object) -> Self {
        let mut pod = pods::template_object(set);
        add_default_tolerations(&mut pod);
        Self {
            required_node: pod::NODE_NAME.get(&pod).to_owned(),
            affinity: NodeAffinity::from_pod(&pod),
            tolerations: tolerations(&pod),
        }
    }

    /// Decides by the node affinity and the tolerations. A `not-ready` or `unreachable` taint does not
    /// prevent a pod.
    pub(super) fn for_node(&self, node: &Object) -> Placement {
        if !(self.required_node.is_empty() || self.required_node == node.name())
            || !self.affinity.matches_node(node)
        {
            return Placement::Evict;
        }
        let mut placement = Placement::Run;
        for taint in taints(node) {
            if self.tolerations.iter().any(|toleration| toleration.tolerates(&taint)) {
                continue;
            }
            match taint.effect.as_str() {
                "NoExecute" => return Placement::Evict,
                "NoSchedule" if !is_readiness_taint(&taint.key) => placement = Placement::Keep,
                _ => {}
            }
        }
        placement
    }
}

fn is_readiness_taint(key: &str) -> bool {
    matches!(key, "node.kubernetes.io/not-ready" | "node.kubernetes.io/unreachable")
}

fn add_default_tolerations(pod: &mut Object) {
    let mut list = pod::TOLERATIONS.get(pod).to_vec();
    let host_network = is_host_network(pod);
    let network = ("node.kubernetes.io/network-unavailable", "NoSchedule");
    for (key, effect) in DEFAULT_TOLERATIONS.into_iter().chain(host_network.then_some(network)) {
        let toleration = json!({"key": key, "operator": "Exists", "effect": effect});
        if !list.contains(&toleration) {
            list.push(toleration);
        }
    }
    pod::TOLERATIONS.set(pod, list);
}

/// The node that a daemon pod runs on or is assigned to by its affinity.
pub(crate) fn target_node(pod: &Object) -> Option<String> {
    let bound = pod::NODE_NAME.get(pod);
    if !bound.is_empty() {
        return Some(bound.to_owned());
    }
    let terms = node_selector::TERMS.get(pod::REQUIRED_NODE_AFFINITY.get(pod)?);
    let mut requirements = terms.iter().flat_map(|term| node_selector::MATCH_FIELDS.get(term));
    let by_name = requirements.find(|requirement| node_selector::KEY.get(requirement) == "metadata.name")?;
    node_selector::VALUES.first(by_name).map(str::to_owned)
}

/// Builds the pod for a node. Its node affinity replaces that of the template, which was checked
/// before.
pub(super) fn new_daemon_pod(rollout: &RolloutContext<'_>, node: &str) -> Object {
    let set = rollout.set;
    let mut pod = pods::from_template_with_infix(set, "", rollout.now, node.as_bytes());
    add_default_tolerations(&mut pod);
    object::LABELS.insert(&mut pod, HASH_LABEL, rollout.hash.as_str());
    object::LABELS.insert(&mut pod, "pod-template-generation", set.generation().to_string());
    let field = json!({"key": "metadata.name", "operator": "In", "values": [node]});
    let required = json!({"nodeSelectorTerms": [{"matchFields": [field]}]});
    pod::REQUIRED_NODE_AFFINITY.set(&mut pod, required);
    pod
}
