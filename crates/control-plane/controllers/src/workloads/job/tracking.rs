//! The finalizer that holds a pod until its Job has counted it.

use xebec_apimachinery::object::Object;
use xebec_kinds::batch::{external_controller, final_condition};
use xebec_model::owner_reference;

use crate::api::namespace::is_namespace_terminating;
use crate::controller::ObjectKey;
use crate::finalizers;
use crate::owner::find_controller;
use crate::plan::Plan;
use crate::resources::{JOBS, NAMESPACES, PODS};
use crate::view::ClusterView;

const FINALIZER: &str = "batch.kubernetes.io/job-tracking";

pub(crate) fn is_tracked(pod: &Object) -> bool {
    finalizers::has_finalizer(pod, FINALIZER)
}

pub(super) fn with_finalizer(pod: &Object) -> Object {
    finalizers::with_finalizer(pod, FINALIZER)
}

/// Removes the finalizer, if the pod has it.
pub(crate) fn release(pod: &Object, plan: &mut Plan) {
    plan.update(pod, finalizers::without_finalizer(pod, FINALIZER));
}

/// Whether the finalizer holds a pod that no Job will count.
pub(crate) fn is_abandoned(view: &dyn ClusterView, pod: &Object) -> bool {
    is_tracked(pod)
        && find_controller(pod).is_none_or(|owner| {
            // Other kinds of owners may use the same finalizer.
            owner_reference::API_VERSION.get(owner) == "batch/v1"
                && owner_reference::KIND.get(owner) == "Job"
                && !counts_pods(
                    view,
                    pod.namespace(),
                    owner_reference::NAME.get(owner),
                    owner_reference::UID.get(owner),
                )
        })
}

/// The pods that a change of `object` may have abandoned.
pub(crate) fn abandoned_keys(view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
    match resource {
        PODS if is_abandoned(view, object) => vec![ObjectKey::from_object(PODS, object)],
        JOBS if !counts_pods(view, object.namespace(), object.name(), object.uid()) => {
            let pods = view.candidate_dependents(PODS, object.namespace(), object.uid(), None);
            pods.iter().filter(|pod| is_tracked(pod)).map(|pod| ObjectKey::from_object(PODS, pod)).collect()
        }
        NAMESPACES if object.is_terminating() => {
            view.scan(PODS, Some(object.name())).flat_map(|pod| abandoned_keys(view, PODS, &pod)).collect()
        }
        _ => Vec::new(),
    }
}

/// Whether this Job exists, and a controller still counts its pods. A terminating namespace deletes its
/// Jobs only after their pods, so no pod may wait there for a successor.
fn counts_pods(view: &dyn ClusterView, namespace: &str, name: &str, uid: &str) -> bool {
    view.get(JOBS, namespace, name).filter(|job| job.uid() == uid).is_some_and(|job| {
        let is_ending = job.is_terminating() || is_namespace_terminating(view, namespace);
        external_controller(&job).is_some() || (!is_ending && final_condition(&job).is_none())
    })
}
