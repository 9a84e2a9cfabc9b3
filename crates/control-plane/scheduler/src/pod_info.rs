//! A pod as the scheduler sees it.

use xebec_apimachinery::object::Object;
use xebec_model::host_port::{HostPort, host_ports};
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::pod::spec::affinity::node_affinity;
use xebec_model::pod::{awaited_device_claim, is_terminal, node_name, spec, status};
use xebec_model::resources::Resources;
use xebec_model::taint::{Toleration, placement_tolerations};
use xebec_model::{PreemptionPolicy, WhenUnsatisfiable, object};

use crate::devices::PodDeviceClaims;
use crate::held_requests::held_requests;
use crate::pod_affinity_term::{AFFINITY, ANTI_AFFINITY, PodAffinityTerm};
use crate::pod_selector::PodSelector;
use crate::spread_constraint::SpreadConstraint;
use crate::volumes::ClaimUse;
use crate::{NamespacedName, OversizedPod};

/// A pod that is pending or bound to a node.
#[derive(Clone, Debug, PartialEq)]
pub struct PodInfo {
    /// The pod's namespace.
    pub namespace: String,
    /// The pod's name.
    pub name: String,
    /// The pod's uid.
    pub uid: String,
    /// `spec.priority`. Pods with a higher priority are scheduled first.
    pub(crate) priority: i64,
    /// `metadata.creationTimestamp`. Of pods with equal priority, the oldest is scheduled first.
    pub(crate) created: String,
    /// `spec.nodeName`, if the pod's manifest sets it.
    pub(crate) node_name: String,
    /// Ordered by key. A map would take half a kilobyte more for each pod.
    pub(crate) labels: Box<[(String, String)]>,
    pub(crate) affinity: NodeAffinity,
    /// Required pod affinity terms.
    pub(crate) required_affinity: Vec<PodAffinityTerm>,
    /// Required pod anti-affinity terms.
    pub(crate) required_anti_affinity: Vec<PodAffinityTerm>,
    /// Preferred pod affinity terms with their weights. Anti-affinity terms have negative weights.
    pub(crate) preferred_affinity: Vec<(i128, PodAffinityTerm)>,
    /// Topology spread constraints with `DoNotSchedule`.
    pub(crate) required_spread: Vec<SpreadConstraint>,
    /// Topology spread constraints with `ScheduleAnyway`.
    pub(crate) preferred_spread: Vec<SpreadConstraint>,
    /// Whether the pod has preferred terms or constraints of any kind.
    pub(crate) has_preferences: bool,
    pub(crate) volume_claims: Vec<ClaimUse>,
    pub(crate) device_claims: PodDeviceClaims,
    pub(crate) tolerations: Vec<Toleration>,
    pub(crate) requests: Resources,
    pub(crate) ports: Vec<HostPort>,
    /// The uid of its controller. Pods with the same controller are spread over nodes.
    pub(crate) owner_uid: String,
    /// Whether the pod is being deleted.
    pub(crate) is_terminating: bool,
    /// Whether `spec.preemptionPolicy` lets the pod preempt others.
    pub(crate) may_preempt: bool,
    /// `status.nominatedNodeName`.
    pub(crate) nominated_node: String,
    /// Whether the pod only holds room on a node, and is not bound to it.
    pub(crate) is_placeholder: bool,
    /// The limit that keeps the pod from being scheduled.
    pub(crate) oversized: Option<OversizedPod>,
}

impl PodInfo {
    /// Reads a pod from its API object.
    #[must_use]
    pub fn from_object(pod: &Object) -> Self {
        let excess_rules = OversizedPod::from_rules(pod);
        let no_rules = Object::default();
        let rules = if excess_rules.is_some() { &no_rules } else { pod };
        let requests = held_requests(pod);
        let ports = host_ports(pod);
        let avoided = ANTI_AFFINITY.preferred_terms(rules).map(|(weight, term)| (-weight, term));
        let preferred_affinity: Vec<_> = AFFINITY.preferred_terms(rules).chain(avoided).collect();
        let preferred_spread = SpreadConstraint::from_pod(rules, WhenUnsatisfiable::ScheduleAnyway);
        let preferred_nodes = node_affinity::PREFERRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION.get(rules);
        Self {
            oversized: excess_rules.or(OversizedPod::from_needs(requests.other.len(), ports.len())),
            namespace: pod.namespace().into(),
            name: pod.name().into(),
            uid: pod.uid().into(),
            priority: spec::PRIORITY.get(pod),
            created: object::metadata::CREATION_TIMESTAMP.text(pod).to_owned(),
            node_name: node_name(pod).unwrap_or_default().to_owned(),
            labels: pod.labels().map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
            affinity: NodeAffinity::from_pod(rules),
            required_affinity: AFFINITY.required_terms(rules),
            required_anti_affinity: ANTI_AFFINITY.required_terms(rules),
            has_preferences: !(preferred_nodes.is_empty()
                && preferred_affinity.is_empty()
                && preferred_spread.is_empty()),
            preferred_affinity,
            required_spread: SpreadConstraint::from_pod(rules, WhenUnsatisfiable::DoNotSchedule),
            preferred_spread,
            volume_claims: ClaimUse::from_pod(pod),
            device_claims: PodDeviceClaims::from_pod(pod),
            tolerations: placement_tolerations(rules),
            requests,
            ports,
            owner_uid: pod.controller_uid().unwrap_or_default().to_owned(),
            is_terminating: pod.is_terminating(),
            may_preempt: !spec::PREEMPTION_POLICY.is(pod, PreemptionPolicy::Never),
            nominated_node: status::NOMINATED_NODE_NAME.get(pod).to_owned(),
            is_placeholder: false,
        }
    }

    /// Drops what matters only for the choice of a node.
    pub(crate) fn into_bound(self) -> Self {
        Self { tolerations: Vec::new(), ..self }
    }

    pub(crate) fn label(&self, key: &str) -> Option<&str> {
        let index = self.labels.binary_search_by(|(found, _)| found.as_str().cmp(key)).ok()?;
        Some(&self.labels[index].1)
    }

    pub(crate) fn key(&self) -> NamespacedName {
        NamespacedName::new(&self.namespace, &self.name)
    }

    /// Whether another version of the pod is the same to other pods. Compares only fields that can change.
    pub(crate) fn takes_same_room(&self, other: &Self) -> bool {
        (&self.uid, &self.labels, &self.owner_uid) == (&other.uid, &other.labels, &other.owner_uid)
            && (self.is_terminating, self.is_placeholder) == (other.is_terminating, other.is_placeholder)
            && self.requests == other.requests
    }

    /// Whether a selector matches the pod's labels. `None` matches nothing.
    pub(crate) fn is_selected(&self, selector: Option<&PodSelector>) -> bool {
        selector.is_some_and(|selector| selector.matches(self))
    }
}

/// Whether a pod waits for this scheduler: it has no node, is neither terminated nor terminating,
/// has no scheduling gates, waits for no claim from a template, and names no other scheduler.
#[must_use]
pub fn is_pending(pod: &Object) -> bool {
    node_name(pod).is_none()
        && !pod.is_terminating()
        && !is_terminal(pod)
        && spec::SCHEDULING_GATES.get(pod).is_empty()
        && awaited_device_claim(pod).is_none()
        && matches!(spec::SCHEDULER_NAME.get(pod), "" | "default-scheduler")
}
