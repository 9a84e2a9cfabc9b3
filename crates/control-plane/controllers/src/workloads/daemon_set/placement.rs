//! On which nodes a DaemonSet runs pods, and the pod for a node.

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::object::metadata;
use xebec_model::pod::is_host_network;
use xebec_model::pod::spec::affinity::node_affinity::REQUIRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION as REQUIRED_AFFINITY;
use xebec_model::taint::{MEMORY_PRESSURE, NOT_READY, Toleration, UNREACHABLE, taints, tolerations};
use xebec_model::well_known::CONTROLLER_REVISION_HASH;
use xebec_model::{
    TaintEffect, TolerationSpec, node_selector, node_selector_requirement, node_selector_term, pod,
};

use super::RolloutContext;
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
const DEFAULT_TOLERATIONS: [(&str, TaintEffect); 6] = [
    (NOT_READY, TaintEffect::NoExecute),
    (UNREACHABLE, TaintEffect::NoExecute),
    ("node.kubernetes.io/disk-pressure", TaintEffect::NoSchedule),
    (MEMORY_PRESSURE, TaintEffect::NoSchedule),
    ("node.kubernetes.io/pid-pressure", TaintEffect::NoSchedule),
    ("node.kubernetes.io/unschedulable", TaintEffect::NoSchedule),
];

/// What a set's template asks of a node, parsed once for many nodes.
pub(super) struct PlacementRules {
    required_node: String,
    affinity: NodeAffinity,
    tolerations: Vec<Toleration>,
}

impl PlacementRules {
    pub(super) fn new(set: &Object) -> Self {
        let mut pod = pod::from_workload(set);
        add_default_tolerations(&mut pod);
        Self {
            required_node: pod::spec::NODE_NAME.get(&pod).to_owned(),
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
            match taint.effect {
                TaintEffect::NoExecute => return Placement::Evict,
                TaintEffect::NoSchedule if !matches!(taint.key.as_str(), NOT_READY | UNREACHABLE) => {
                    placement = Placement::Keep
                }
                _ => {}
            }
        }
        placement
    }
}

fn add_default_tolerations(pod: &mut Object) {
    let host_network = is_host_network(pod);
    let network = ("node.kubernetes.io/network-unavailable", TaintEffect::NoSchedule);
    for (key, effect) in DEFAULT_TOLERATIONS.into_iter().chain(host_network.then_some(network)) {
        let toleration = TolerationSpec::from(json!({"key": key, "operator": "Exists", "effect": effect}));
        if !pod::spec::TOLERATIONS.get(pod).contains(&toleration) {
            pod::spec::TOLERATIONS.push(pod, toleration);
        }
    }
}

/// The node that a daemon pod runs on or is assigned to by its affinity.
pub(crate) fn target_node(pod: &Object) -> Option<String> {
    if let Some(bound) = pod::node_name(pod) {
        return Some(bound.to_owned());
    }
    let terms = node_selector::NODE_SELECTOR_TERMS.get(REQUIRED_AFFINITY.find(pod)?);
    let mut requirements = terms.flat_map(|term| node_selector_term::MATCH_FIELDS.get(term));
    let by_name = requirements
        .find(|requirement| node_selector_requirement::KEY.get(requirement) == "metadata.name")?;
    node_selector_requirement::VALUES.get(by_name).next().map(str::to_owned)
}

/// Builds the pod for a node. Its node affinity replaces that of the template, which was checked
/// before.
pub(super) fn new_daemon_pod(rollout: &RolloutContext<'_>, node: &str) -> Object {
    let set = rollout.set;
    let mut pod = pods::from_template_with_infix(set, "", rollout.now, node.as_bytes());
    add_default_tolerations(&mut pod);
    metadata::LABELS.insert(&mut pod, CONTROLLER_REVISION_HASH, rollout.hash.as_str());
    metadata::LABELS.insert(&mut pod, "pod-template-generation", set.generation().to_string());
    let field = json!({"key": "metadata.name", "operator": "In", "values": [node]});
    let required = json!({"nodeSelectorTerms": [{"matchFields": [field]}]});
    REQUIRED_AFFINITY.set(&mut pod, required);
    pod
}
