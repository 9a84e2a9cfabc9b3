//! How long a pod on a silent node is waited for, although the node's other pods are replaced within seconds.
//!
//! A toleration that somebody has written counts. Without one, a pod gets Kubernetes' five minutes if a second copy of it
//! would do harm: it belongs to a Job, or writes a volume that nothing fences.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::ConditionStatus::True;
use xebec_model::object::metadata;
use xebec_model::taint::{DEFAULT_TOLERATION_SECONDS, Taint, Toleration, tolerations};
use xebec_model::{condition, pod};

use super::unreachable_taint;
use crate::nodes::eviction::{EvictionTime, toleration_start};
use crate::owner::{controller_name, find_owner};
use crate::pods::is_force_deleted;
use crate::storage::written_volumes::writes_unfenced_volume;
use crate::view::ClusterView;

/// A pod under a `NoExecute` taint.
pub(super) struct TaintedPod<'a> {
    view: &'a dyn ClusterView,
    pub(super) pod: &'a Object,
    pub(super) taint: &'a Taint,
    /// When the time of its tolerations begins.
    start: Timestamp,
}

impl<'a> TaintedPod<'a> {
    pub(super) fn new(view: &'a dyn ClusterView, pod: &'a Object, taint: &'a Taint, now: Timestamp) -> Self {
        let added = taint.time_added.as_deref().and_then(|text| text.parse().ok());
        Self { view, pod, taint, start: toleration_start(added, bound_at(pod), now) }
    }

    /// `None` if no written toleration applies. Only the template tells one of 300 seconds from the default.
    pub(super) fn written_toleration_end(&self) -> Option<EvictionTime> {
        let is_in_template = |toleration: &Toleration| {
            let owner = find_owner(self.view, self.pod);
            owner.is_some_and(|owner| tolerations(&pod::from_workload(&owner)).contains(toleration))
        };
        let mut written = tolerations(self.pod);
        written.retain(|it| it.tolerates(self.taint) && (!it.is_default() || is_in_template(it)));
        if written.is_empty() {
            return None;
        }
        let shortest = written.iter().filter_map(|toleration| toleration.seconds).min();
        Some(shortest.map_or(EvictionTime::Never, |seconds| EvictionTime::after(self.start, seconds)))
    }

    pub(super) fn default_toleration_end(&self) -> EvictionTime {
        EvictionTime::after(self.start, DEFAULT_TOLERATION_SECONDS)
    }

    pub(super) fn must_not_run_twice(&self) -> bool {
        controller_name(self.pod, "Job").is_some() || writes_unfenced_volume(self.view, self.pod)
    }
}

/// Whether a deleted pod counts as stopped, although its node cannot confirm that.
pub(crate) fn is_given_up(view: &dyn ClusterView, pod: &Object, node: &Object, now: Timestamp) -> bool {
    let Some(taint) = unreachable_taint(node) else { return false };
    let tainted = TaintedPod::new(view, pod, &taint, now);
    let by_default = || tainted.must_not_run_twice().then(|| tainted.default_toleration_end());
    let end = tainted.written_toleration_end().or_else(by_default);
    is_force_deleted(pod) || end.is_none_or(|end| matches!(end, EvictionTime::At(time) if time <= now))
}

/// Whether the failover of a replicated volume, which would replace this pod, has to wait. Neither a Job nor a toleration
/// without an end delays it: the volume's other pods would wait too.
pub(crate) fn delays_failover(view: &dyn ClusterView, pod: &Object, node: &Object, now: Timestamp) -> bool {
    let Some(taint) = unreachable_taint(node) else { return false };
    let tainted = TaintedPod::new(view, pod, &taint, now);
    let by_default = || writes_unfenced_volume(view, pod).then(|| tainted.default_toleration_end());
    let end = tainted.written_toleration_end().or_else(by_default);
    !pod.is_terminating() && matches!(end, Some(EvictionTime::At(time)) if time > now)
}

/// The time at which a pod was bound to its node.
fn bound_at(pod: &Object) -> Option<Timestamp> {
    match condition::find_with(pod, "PodScheduled", True) {
        Some(scheduled) => condition::LAST_TRANSITION_TIME.find(scheduled),
        None => metadata::CREATION_TIMESTAMP.find(pod),
    }
}
