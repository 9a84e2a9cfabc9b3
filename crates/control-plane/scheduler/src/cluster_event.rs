//! The changes for which pods wait. The cache reports them, and the queue wakes only the pods that a
//! change can help.

use std::collections::BTreeSet;

use crate::pod_selector::PodSelector;
use crate::{FilterFailure, NamespacedName, PodInfo, SchedulingOutcome};

/// A change that may let a pod be scheduled.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClusterEvent {
    /// A node came or went, or its labels, taints or allocatable resources changed.
    AnyNode,
    /// The same for this node, or a pod lost the room that it held there.
    Node(String),
    /// A pod left its node, began to terminate, or changed its size or labels.
    PodLeft,
    /// A pod with this label got a node. `None` stands for every pod.
    PodPlaced(Option<(String, String)>),
    /// The labels of a namespace changed.
    Namespace,
    /// This PersistentVolumeClaim or its volume changed.
    VolumeClaim(NamespacedName),
    /// A free volume, a StorageClass, or an object of a CSI driver changed.
    Storage,
    /// This ResourceClaim changed.
    DeviceClaim(NamespacedName),
    /// Devices or their classes changed, or a claim holds no devices any more.
    Devices,
}

/// The events that can help a pod which the nodes reject with these failures.
pub(crate) fn helpful_events(pod: &PodInfo, failures: &[FilterFailure]) -> Vec<ClusterEvent> {
    let mut events = BTreeSet::from([ClusterEvent::AnyNode]);
    let mut seen = Vec::new();
    for failure in failures {
        if failure.is_caused_by_pods() {
            events.insert(ClusterEvent::PodLeft);
        }
        if !seen.contains(&std::mem::discriminant(failure)) {
            seen.push(std::mem::discriminant(failure));
            events.extend(remedies(pod, failure));
        }
    }
    events.into_iter().collect()
}

/// The events for which a pod waits after an attempt: the helpful ones, and changes of its claims and its node.
pub(crate) fn awaited_events(
    pod: &PodInfo,
    outcome: &SchedulingOutcome,
    mut helpful: Vec<ClusterEvent>,
) -> Vec<ClusterEvent> {
    if !matches!(outcome, SchedulingOutcome::Bind { .. }) {
        helpful.extend(pod.volume_claims.iter().map(|claim| ClusterEvent::VolumeClaim(claim.key.clone())));
        let device_claims = pod.device_claims.names().map(|name| NamespacedName::new(&pod.namespace, name));
        helpful.extend(device_claims.map(ClusterEvent::DeviceClaim));
        helpful.extend(outcome.node().map(|node| ClusterEvent::Node(node.to_owned())));
    }
    helpful
}

fn remedies(pod: &PodInfo, failure: &FilterFailure) -> Vec<ClusterEvent> {
    match failure {
        // Once the last pod of a group has left, the next one may go anywhere.
        FilterFailure::PodAffinity => {
            let placed = pod.required_affinity.iter().map(|term| pod_placed(term.selector.as_ref()));
            placed.chain([ClusterEvent::Namespace, ClusterEvent::PodLeft]).collect()
        }
        FilterFailure::PodAntiAffinity | FilterFailure::ExistingAntiAffinity => vec![ClusterEvent::Namespace],
        FilterFailure::TopologySpread => {
            pod.required_spread.iter().map(|constraint| pod_placed(constraint.selector.as_ref())).collect()
        }
        FilterFailure::Volume(_) => vec![ClusterEvent::Storage],
        FilterFailure::DeviceClaim(_) | FilterFailure::Devices(_) => vec![ClusterEvent::Devices],
        _ => Vec::new(),
    }
}

fn pod_placed(selector: Option<&PodSelector>) -> ClusterEvent {
    let label = selector.and_then(PodSelector::required_label);
    ClusterEvent::PodPlaced(label.map(|(key, value)| (key.to_owned(), value.to_owned())))
}
