//! What the evictions for taints of nodes and of devices share: when a toleration ends, and how a pod is
//! evicted. Each controller decides which taints and tolerations apply to a pod.

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::field::{Field, Parent, Time};

use crate::plan::Plan;
use crate::pods;
use crate::resources::PODS;

/// When a pod is evicted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EvictionTime {
    Never,
    /// Not under the present conditions. Check again later.
    Undecided,
    At(Timestamp),
}

impl EvictionTime {
    /// The end of a toleration. A negative limit counts as zero.
    pub(crate) fn after(start: Timestamp, seconds: i64) -> Self {
        let limit = Duration::from_secs(u64::try_from(seconds).unwrap_or_default());
        start.checked_add(limit).map_or(Self::Never, Self::At)
    }

    /// The earlier one. An undecided eviction may come before any that is not due yet.
    pub(crate) fn earliest(self, other: Self, now: Timestamp) -> Self {
        match (self, other) {
            (Self::At(a), Self::At(b)) => Self::At(a.min(b)),
            (Self::At(a), Self::Undecided) | (Self::Undecided, Self::At(a)) if a > now => Self::Undecided,
            (Self::At(a), _) | (_, Self::At(a)) => Self::At(a),
            (Self::Undecided, _) | (_, Self::Undecided) => Self::Undecided,
            _ => Self::Never,
        }
    }
}

/// When the time limit of a toleration starts: when the taint was added, or when the pod was bound if that
/// was later. Otherwise the replacements of evicted pods would be evicted at once.
pub(crate) fn toleration_start(
    added: Option<Timestamp>,
    bound: Option<Timestamp>,
    now: Timestamp,
) -> Timestamp {
    let added = added.unwrap_or(now);
    bound.map_or(added, |bound| bound.max(added))
}

/// Sets `timeAdded` on a taint without it. Taints that are added by hand lack it, and the time limit of a
/// toleration would start again with each reconcile.
pub(crate) fn stamp_taint<P: Parent>(time_added: Field<P, Time>, taint: &mut P, now: Timestamp) {
    if time_added.find(taint).is_none() {
        time_added.set(taint, now);
    }
}

/// Evicts pods in the name of one controller.
pub(crate) struct Evictor {
    pub(crate) component: &'static str,
    /// The reason of the pod's condition `DisruptionTarget`.
    pub(crate) condition_reason: &'static str,
    pub(crate) condition_message: &'static str,
    pub(crate) event_reason: &'static str,
    pub(crate) event_message: fn(&Object) -> String,
}

impl Evictor {
    /// Evicts the pod if its time has come, or else requeues the key for that time.
    pub(crate) fn evict_when_due(&self, pod: &Object, time: EvictionTime, now: Timestamp, plan: &mut Plan) {
        match time {
            EvictionTime::Never => {}
            EvictionTime::Undecided => plan.requeue(Duration::from_secs(1)),
            EvictionTime::At(time) if time > now => plan.requeue_at(time, now),
            EvictionTime::At(_) => {
                pods::mark_disrupted(pod, self.condition_reason, self.condition_message, now, plan);
                plan.delete(PODS, pod);
                plan.record(self.component, pod, self.event_reason, (self.event_message)(pod));
            }
        }
    }
}
