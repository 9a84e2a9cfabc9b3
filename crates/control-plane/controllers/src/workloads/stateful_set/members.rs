//! The pods of a StatefulSet by ordinal.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::ordinals::{desired_ordinals, split_ordinal};
use xebec_model::{PodPhase, pod};

use crate::owner::{candidates, claim};
use crate::plan::Plan;
use crate::resources::PODS;
use crate::view::ClusterView;
use crate::{pods, workloads};

/// A set and its pods at one moment.
pub(super) struct SetMembers<'a> {
    pub(super) set: &'a Object,
    /// The ordinals that should have a pod. There may be billions, so no loop visits them all.
    pub(super) desired: Range<i64>,
    /// Includes terminating and failed pods, which still hold their name.
    pub(super) pods: BTreeMap<i64, Object>,
    now: Timestamp,
}

impl<'a> SetMembers<'a> {
    /// Finds, adopts and releases the pods that are named `SET-ORDINAL`.
    pub(super) fn claim(view: &dyn ClusterView, set: &'a Object, now: Timestamp, plan: &mut Plan) -> Self {
        let ordinal = |pod: &Object| {
            split_ordinal(pod.name()).and_then(|(stem, ordinal)| (stem == set.name()).then_some(ordinal))
        };
        let mut named = candidates(view, PODS, set);
        named.retain(|pod| ordinal(pod).is_some());
        let pods = claim(set, named, plan).into_iter().filter_map(|pod| Some((ordinal(&pod)?, pod)));
        Self { set, desired: desired_ordinals(set), pods: pods.collect(), now }
    }

    /// `spec.replicas`.
    pub(super) fn desired_count(&self) -> i64 {
        self.desired.end - self.desired.start
    }

    /// The pods with a desired ordinal, lowest first.
    pub(super) fn replicas(&self) -> impl Iterator<Item = &Object> {
        self.pods.range(self.desired.clone()).map(|(_, pod)| pod)
    }

    /// The other pods, highest first.
    pub(super) fn surplus(&self) -> impl Iterator<Item = &Object> {
        self.pods.iter().rev().filter(|(ordinal, _)| !self.desired.contains(ordinal)).map(|(_, pod)| pod)
    }

    /// The replicas that have yet to start.
    pub(super) fn pending(&self) -> impl Iterator<Item = &Object> {
        self.replicas().filter(|pod| pod::status::PHASE.is(pod, PodPhase::Pending) && !pod.is_terminating())
    }

    /// `None` if the pod is not ready.
    pub(super) fn time_until_available(&self, pod: &Object) -> Option<Duration> {
        pods::time_until_available(pod, workloads::min_ready(self.set), self.now)
    }

    /// Whether the pod is available and stays.
    pub(super) fn is_available(&self, pod: &Object) -> bool {
        pod::is_active(pod) && self.time_until_available(pod) == Some(Duration::ZERO)
    }
}
