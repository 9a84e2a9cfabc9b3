//! How many pods a workload may create in one plan. Its spec can ask for billions.

use xebec_apimachinery::json_size::object_tree_bytes;
use xebec_apimachinery::object::Object;
use xebec_model::pod;

use crate::controller::ObjectKey;
use crate::plan::Plan;
use crate::view::ClusterView;

/// The maximum number of pods to create, to delete or to record in one plan.
pub(crate) const MAX_PODS_PER_PLAN: usize = 500;
/// The limits for the pods of one workload that wait for a node, by number and by memory. Its scheduled pods
/// need no limit, because the capacity of the nodes bounds them.
const MAX_WAITING_PODS: usize = 5000;
const MAX_WAITING_BYTES: usize = 256 << 20;

/// How many more pods `owner` may create now. Call this only if it lacks pods, because it warns when the
/// answer is 0.
pub(crate) fn allowed_count<'a>(
    view: &dyn ClusterView,
    key: &ObjectKey,
    component: &'static str,
    owner: &Object,
    owned: impl IntoIterator<Item = &'a Object>,
    plan: &mut Plan,
) -> usize {
    let waiting = owned.into_iter().filter(|pod| pod::is_active(pod) && pod::node_name(pod).is_none());
    let (count, bytes) =
        waiting.fold((0, 0), |(count, bytes), pod| (count + 1, bytes + object_tree_bytes(pod)));
    if count >= MAX_WAITING_PODS || bytes >= MAX_WAITING_BYTES {
        let message = format!(
            "Error creating: too many pods of this {} wait for a node (at most {MAX_WAITING_PODS}, or {} MiB): \
             the others follow as these are scheduled",
            owner.kind(),
            MAX_WAITING_BYTES >> 20
        );
        plan.warn_once(view, component, owner, "FailedCreate", message);
        return 0;
    }
    // After a refusal, one pod finds out whether the cause is gone.
    if view.last_rejection(key).is_some() { 1 } else { MAX_PODS_PER_PLAN.min(MAX_WAITING_PODS - count) }
}
