//! Keeps a pod from running beside the one that it replaces, whatever the cause: a rollout, a deletion, an eviction, or
//! a connection that wakes the workload while it falls asleep. [`rivals`] says which pods exclude each other.
//!
//! ```text
//!   created with      ─► the node pulls ─► a Deployment ends ─► the old pod ─► the annotation goes,
//!   the annotation       the images        its old pod          has stopped    and the containers start
//! ```
//!
//! So a pod that cannot get its images costs no old one, and the two may be on different nodes.
//! [`xebec_messages::predecessor`] has the annotation and the node's answer. A pod that was removed from the API by
//! force is unknown here: its own node holds the successor back.

mod rivals;

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_messages::predecessor::{HoldStage, STARTS_AFTER};
use xebec_model::object::metadata::ANNOTATIONS;
use xebec_model::pod;
use xebec_traffic::Workload;

use self::rivals::{Rivals, SoleWriter};
use crate::controller::{Controller, ObjectKey};
use crate::object_link::ObjectLink;
use crate::owner::find_owner;
use crate::plan::Plan;
use crate::resources::PODS;
use crate::view::ClusterView;

/// How often a held pod is looked at. Its wait also ends with time, and with changes of its workload.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// The controller that lets held pods start. Its keys are workloads, so that no two plans let rivals start at once.
pub(crate) struct SoleWriters;

impl Controller for SoleWriters {
    fn name(&self) -> &'static str {
        "sole-writer"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        if resource != PODS || view.count_related(&ObjectLink::HeldPods) == 0 {
            return Vec::new();
        }
        let key = workload_key(object);
        Vec::from_iter((view.count_related(&held_pods_link(&key)) > 0).then_some(key))
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        for pod in view.related(&held_pods_link(key)) {
            plan.requeue(CHECK_INTERVAL);
            let rivals = find_owner(view, &pod).and_then(|owner| Rivals::find(view, &owner, &pod, now));
            // A pod that cannot pull its image must not take the turn of one that can.
            let is_preparing = HoldStage::find(&pod) == Some(HoldStage::Preparing);
            let mut new = pod.clone();
            if let Some(rivals) = rivals.filter(|rivals| is_preparing || rivals.predecessor.is_some()) {
                rivals.note_in(&mut new);
                plan.update(&pod, new);
            } else {
                ANNOTATIONS.remove_key(&mut new, STARTS_AFTER);
                plan.update(&pod, new);
                // It is now the predecessor of the others.
                break;
            }
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.related(&ObjectLink::HeldPods).iter().map(workload_key).collect()
    }
}

/// Gives a pod that `owner` is about to create the annotation, if it has rivals.
pub(crate) fn hold_if_needed(
    view: &dyn ClusterView,
    owner: &Object,
    mut pod: Object,
    now: Timestamp,
) -> Object {
    if let Some(rivals) = Rivals::find(view, owner, &pod, now) {
        rivals.note_in(&mut pod);
    }
    pod
}

/// Whether the pod of a Deployment's `current` ReplicaSet has all that it needs, except the end of the `old` one's pods.
pub(super) fn must_make_way(view: &dyn ClusterView, old: &Object, current: &Object) -> bool {
    let is_prepared = |pod: &Object| {
        pod::is_active(pod) && matches!(HoldStage::find(pod), Some(HoldStage::Prepared | HoldStage::Started))
    };
    SoleWriter::find(view, current).is_some_and(|writer| writer.shares_claim(&pod::from_workload(old)))
        && view.owned_by(current.uid()).iter().any(is_prepared)
}

/// The sets that a pod belongs to.
pub(crate) fn links(pod: &Object) -> Vec<ObjectLink> {
    if pod.annotation(STARTS_AFTER).is_some() && pod::is_active(pod) {
        vec![ObjectLink::HeldPods, held_pods_link(&workload_key(pod))]
    } else {
        Vec::new()
    }
}

fn workload_key(pod: &Object) -> ObjectKey {
    let Workload { namespace, kind, name } = Workload::from_pod(pod);
    ObjectKey::new(PODS, &namespace, format!("{kind}/{name}"))
}

fn held_pods_link(key: &ObjectKey) -> ObjectLink {
    ObjectLink::HeldPodsOfWorkload(key.namespace.clone(), key.name.clone())
}

#[cfg(test)]
mod tests;
