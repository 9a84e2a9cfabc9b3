//! One topology spread constraint of a pod. The rules are those of
//! <https://kubernetes.io/docs/concepts/scheduling-eviction/topology-spread-constraints/>.

use std::sync::Arc;

use xebec_apimachinery::object::Object;
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::taint::{Toleration, placement_tolerations};
use xebec_model::topology_spread_constraint::{
    LABEL_SELECTOR, MATCH_LABEL_KEYS, MAX_SKEW, MIN_DOMAINS, NODE_AFFINITY_POLICY, NODE_TAINTS_POLICY,
    TOPOLOGY_KEY, WHEN_UNSATISFIABLE,
};
use xebec_model::{NodeInclusionPolicy, TopologySpreadConstraint, WhenUnsatisfiable, pod};

use crate::filter::is_tolerated;
use crate::pod_selector::PodSelector;
use crate::{NodeInfo, PodInfo};

/// A parsed constraint, with all that it needs from its pod. So equal constraints count the same pods.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct SpreadConstraint {
    /// The node label whose values define the domains.
    pub(crate) topology_key: String,
    /// The permitted difference between a domain and the one with the fewest matching pods.
    pub(crate) max_skew: i64,
    /// If there are fewer domains than this, the minimum counts as zero.
    pub(crate) min_domains: usize,
    /// The pods to count. `None` matches no pod.
    pub(crate) selector: Option<PodSelector>,
    namespace: String,
    /// Count only nodes with these labels: the keys of all constraints of the same kind.
    required_keys: Arc<[String]>,
    /// Count only nodes that match this node affinity.
    affinity: Option<Arc<NodeAffinity>>,
    /// Count only nodes whose taints these tolerate.
    tolerations: Option<Arc<[Toleration]>>,
}

/// What the constraints of a pod share.
struct SharedRules {
    keys: Arc<[String]>,
    affinity: Arc<NodeAffinity>,
    tolerations: Arc<[Toleration]>,
}

impl SpreadConstraint {
    /// The pod's constraints of one kind.
    pub(crate) fn from_pod(pod: &Object, kind: WhenUnsatisfiable) -> Vec<Self> {
        let all = pod::spec::TOPOLOGY_SPREAD_CONSTRAINTS.get(pod);
        let matching: Vec<_> = all.filter(|constraint| WHEN_UNSATISFIABLE.is(constraint, kind)).collect();
        if matching.is_empty() {
            return Vec::new();
        }
        let shared = SharedRules {
            keys: matching.iter().map(|constraint| TOPOLOGY_KEY.get(constraint).to_owned()).collect(),
            affinity: Arc::new(NodeAffinity::from_pod(pod)),
            tolerations: placement_tolerations(pod).into(),
        };
        matching.iter().map(|constraint| Self::new(pod, constraint, &shared)).collect()
    }

    fn new(pod: &Object, constraint: &TopologySpreadConstraint, shared: &SharedRules) -> Self {
        let same = MATCH_LABEL_KEYS.get(constraint);
        let selector = LABEL_SELECTOR.find(constraint);
        Self {
            topology_key: TOPOLOGY_KEY.get(constraint).to_owned(),
            max_skew: MAX_SKEW.find(constraint).filter(|skew| *skew >= 0).unwrap_or(1),
            min_domains: MIN_DOMAINS
                .find(constraint)
                .and_then(|count| usize::try_from(count).ok())
                .unwrap_or(1),
            selector: selector.map(|selector| PodSelector::narrowed(selector, pod, same, [])),
            namespace: pod.namespace().to_owned(),
            required_keys: shared.keys.clone(),
            affinity: (!NODE_AFFINITY_POLICY.is(constraint, NodeInclusionPolicy::Ignore))
                .then(|| shared.affinity.clone()),
            tolerations: (NODE_TAINTS_POLICY.is(constraint, NodeInclusionPolicy::Honor))
                .then(|| shared.tolerations.clone()),
        }
    }

    /// Whether a node has the labels of all constraints of the same kind.
    pub(crate) fn has_labels(&self, node: &NodeInfo) -> bool {
        self.required_keys.iter().all(|key| node.labels.contains_key(key))
    }

    /// The domain in which the pods of a node count. `None` if the node inclusion policies leave it out.
    pub(crate) fn domain<'a>(&self, node: &'a NodeInfo) -> Option<&'a str> {
        #[cfg(test)]
        crate::tests::count_visits(1);
        let is_included = self.has_labels(node)
            && self.affinity.as_ref().is_none_or(|affinity| affinity.matches(&node.name, &node.labels))
            && self.tolerations.as_ref().is_none_or(|tolerations| is_tolerated(tolerations, node));
        if is_included { node.labels.get(&self.topology_key).map(String::as_str) } else { None }
    }

    /// Whether a pod matches and is not terminating.
    pub(crate) fn counts(&self, pod: &PodInfo) -> bool {
        !pod.is_terminating && pod.namespace == self.namespace && pod.is_selected(self.selector.as_ref())
    }
}
