//! One topology spread constraint of a pod. The rules are those of
//! <https://kubernetes.io/docs/concepts/scheduling-eviction/topology-spread-constraints/>.

use std::sync::Arc;

use serde_json::Value;
use xebec_api::object::{Object, list};
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::taint::{Toleration, tolerations};

use crate::filter::is_tolerated;
use crate::pod_affinity_term::{narrowed_selector, string_field};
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
    /// The pod's constraints with this `whenUnsatisfiable`: `DoNotSchedule` or `ScheduleAnyway`.
    pub(crate) fn from_pod(pod: &Object, when_unsatisfiable: &str) -> Vec<Self> {
        let all = list(pod, &["spec", "topologySpreadConstraints"]);
        let matching: Vec<&Value> =
            all.filter(|constraint| constraint["whenUnsatisfiable"] == when_unsatisfiable).collect();
        if matching.is_empty() {
            return Vec::new();
        }
        let shared = SharedRules {
            keys: matching.iter().map(|constraint| string_field(constraint, "topologyKey")).collect(),
            affinity: Arc::new(NodeAffinity::from_pod(pod)),
            tolerations: tolerations(pod).into(),
        };
        matching.iter().map(|constraint| Self::from_object(pod, constraint, &shared)).collect()
    }

    fn from_object(pod: &Object, constraint: &Value, shared: &SharedRules) -> Self {
        let number = |field: &str| constraint.get(field).and_then(Value::as_u64).unwrap_or(1);
        Self {
            topology_key: string_field(constraint, "topologyKey"),
            max_skew: i64::try_from(number("maxSkew")).unwrap_or(i64::MAX),
            min_domains: usize::try_from(number("minDomains")).unwrap_or(usize::MAX),
            selector: narrowed_selector(pod, constraint),
            namespace: pod.namespace().to_owned(),
            required_keys: shared.keys.clone(),
            affinity: (constraint["nodeAffinityPolicy"] != "Ignore").then(|| shared.affinity.clone()),
            tolerations: (constraint["nodeTaintsPolicy"] == "Honor").then(|| shared.tolerations.clone()),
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
        node.labels.get(&self.topology_key).filter(|_| is_included).map(String::as_str)
    }

    /// Whether a pod matches and is not terminating.
    pub(crate) fn counts(&self, pod: &PodInfo) -> bool {
        !pod.is_terminating && pod.namespace == self.namespace && pod.is_selected(self.selector.as_ref())
    }
}
