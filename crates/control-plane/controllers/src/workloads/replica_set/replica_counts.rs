//! The numbers in the status of a ReplicaSet or a ReplicationController.
//!
//! Most changes of a pod only change its readiness, and leave its set complete. The index then has all the numbers,
//! so that a set of thousands reads none of its pods for them.

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata;
use xebec_model::{pod, workload};

use crate::object_link::ObjectLink;
use crate::owner::{controller_name, owner_selector};
use crate::view::ClusterView;
use crate::{pods, workloads};

/// How a pod counts for its set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ReplicaState {
    /// It is active and ready.
    Ready,
    /// It is active, and not ready.
    NotReady,
    /// It has ended, or is terminating.
    Inactive,
}

/// Pods of one set that have the same labels and state.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReplicaGroup {
    owner_uid: String,
    namespace: String,
    /// As `key=value,` for each label, in the order of the keys.
    labels: String,
    state: ReplicaState,
}

/// How many active pods a set has.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ReplicaCounts {
    pub(super) active: usize,
    /// Those with all labels of the template.
    pub(super) labeled: usize,
    pub(super) ready: usize,
    pub(super) available: usize,
    /// When the next ready pod becomes available.
    pub(super) until_next_available: Option<Duration>,
}

impl ReplicaCounts {
    pub(super) fn from_pods(set: &Object, active: &[Object], now: Timestamp) -> Self {
        let min_ready = workloads::min_ready(set);
        let waits =
            Vec::from_iter(active.iter().filter_map(|pod| pods::time_until_available(pod, min_ready, now)));
        Self {
            active: active.len(),
            labeled: active.iter().filter(|pod| has_template_labels(set, pod)).count(),
            ready: waits.len(),
            available: waits.iter().filter(|wait| wait.is_zero()).count(),
            until_next_available: waits.into_iter().filter(|wait| !wait.is_zero()).min(),
        }
    }

    /// `None` if the pods must be read: the set has one with other labels than its template's, might adopt one, or
    /// waits before it calls one available.
    pub(super) fn from_index(view: &dyn ClusterView, set: &Object) -> Option<Self> {
        if !workloads::min_ready(set).is_zero() {
            return None;
        }
        let labels = join_labels(workload::spec::template::metadata::LABELS.get(set));
        let count = |state| {
            view.count_related(&ObjectLink::Replicas(Box::new(ReplicaGroup {
                owner_uid: set.uid().to_owned(),
                namespace: set.namespace().to_owned(),
                labels: labels.clone(),
                state,
            })))
        };
        let ready = count(ReplicaState::Ready);
        let active = ready + count(ReplicaState::NotReady);
        let has_other_pods = active + count(ReplicaState::Inactive) != view.count_owned_by(set.uid());
        if has_other_pods || might_adopt(view, set, active) {
            return None;
        }
        Some(Self { active, labeled: active, ready, available: ready, until_next_available: None })
    }
}

/// The link by which [`ReplicaCounts::from_index`] knows of a pod.
pub(crate) fn replica_link(pod: &Object) -> Option<ObjectLink> {
    let Some(owner_uid) = pod.controller_uid() else {
        return pod::is_active(pod).then(|| ObjectLink::PodsWithoutController(pod.namespace().to_owned()));
    };
    controller_name(pod, "ReplicaSet").or_else(|| controller_name(pod, "ReplicationController"))?;
    let state = if !pod::is_active(pod) {
        ReplicaState::Inactive
    } else if pod::is_ready(pod) {
        ReplicaState::Ready
    } else {
        ReplicaState::NotReady
    };
    Some(ObjectLink::Replicas(Box::new(ReplicaGroup {
        owner_uid: owner_uid.to_owned(),
        namespace: pod.namespace().to_owned(),
        labels: join_labels(pod.labels()),
        state,
    })))
}

/// Reads the namespace's pods without a controller, unless they are more than the set's own.
fn might_adopt(view: &dyn ClusterView, set: &Object, own_pods: usize) -> bool {
    let orphans = ObjectLink::PodsWithoutController(set.namespace().to_owned());
    if view.count_related(&orphans) > own_pods {
        return true;
    }
    let orphans = view.related(&orphans);
    owner_selector(set).is_none_or(|selector| orphans.iter().any(|pod| selector.matches(pod)))
}

fn join_labels<'a>(labels: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    labels.flat_map(|(key, value)| [key, "=", value, ","]).collect()
}

fn has_template_labels(set: &Object, pod: &Object) -> bool {
    workload::spec::template::metadata::LABELS
        .get(set)
        .all(|(key, value)| metadata::LABELS.get(pod).text(key) == value)
}
