//! One topology spread constraint of a pod. The rules are those of
//! <https://kubernetes.io/docs/concepts/scheduling-eviction/topology-spread-constraints/>.

use serde_json::Value;
use xebec_api::object::Object;
use xebec_api::selector::LabelSelector;

use crate::cache::PodLookup;
use crate::filter::is_tolerated;
use crate::pod_affinity_term::{narrowed_selector, string_field};
use crate::{NodeInfo, PodInfo, SchedulingCache};

/// A parsed constraint.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct SpreadConstraint {
    /// The node label whose values define the domains.
    pub(crate) topology_key: String,
    /// The permitted difference between a domain and the one with the fewest matching pods.
    pub(crate) max_skew: i64,
    /// If there are fewer domains than this, the minimum counts as zero.
    pub(crate) min_domains: usize,
    /// The pods to count. `None` matches no pod.
    pub(crate) selector: Option<LabelSelector>,
    /// Count only nodes that match the pod's node affinity.
    honors_affinity: bool,
    /// Count only nodes whose taints the pod tolerates.
    honors_taints: bool,
}

impl SpreadConstraint {
    /// The pod's constraints with this `whenUnsatisfiable`: `DoNotSchedule` or `ScheduleAnyway`.
    pub(crate) fn from_pod(pod: &Object, when_unsatisfiable: &str) -> Vec<Self> {
        let path = ["spec", "topologySpreadConstraints"];
        let all = pod.get(&path).and_then(Value::as_array).into_iter().flatten();
        let matching =
            all.filter(|constraint| string_field(constraint, "whenUnsatisfiable") == when_unsatisfiable);
        matching.map(|constraint| Self::from_object(pod, constraint)).collect()
    }

    fn from_object(pod: &Object, constraint: &Value) -> Self {
        let number = |field: &str| constraint.get(field).and_then(Value::as_u64).unwrap_or(1);
        Self {
            topology_key: string_field(constraint, "topologyKey"),
            max_skew: i64::try_from(number("maxSkew")).unwrap_or(i64::MAX),
            min_domains: usize::try_from(number("minDomains")).unwrap_or(usize::MAX),
            selector: narrowed_selector(pod, constraint),
            honors_affinity: string_field(constraint, "nodeAffinityPolicy") != "Ignore",
            honors_taints: string_field(constraint, "nodeTaintsPolicy") == "Honor",
        }
    }

    /// Whether the pods on a node count, according to the node inclusion policies.
    pub(crate) fn includes_node(&self, pod: &PodInfo, node: &NodeInfo) -> bool {
        (!self.honors_affinity || pod.affinity.matches(&node.name, &node.labels))
            && (!self.honors_taints || is_tolerated(pod, node))
    }

    /// Whether another pod matches and is not terminating.
    pub(crate) fn counts(&self, pod: &PodInfo, other: &PodInfo) -> bool {
        !other.is_terminating && other.namespace == pod.namespace && other.is_selected(self.selector.as_ref())
    }

    /// The node of each pod that counts.
    pub(crate) fn nodes_of_matching_pods<'a>(
        &self,
        pod: &PodInfo,
        cache: &'a SchedulingCache,
    ) -> Vec<&'a NodeInfo> {
        let candidates = cache.find_pods(self.selector.as_ref().map(PodLookup::selected_by));
        candidates.into_iter().filter(|(other, _)| self.counts(pod, other)).map(|(_, node)| node).collect()
    }
}
