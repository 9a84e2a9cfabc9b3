//! Tells static pods and their mirrors from other pods. A static pod has a UID that the node has made, and its
//! mirror in the API names that UID in an annotation.

use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_model::well_known::MIRROR_POD;
use xebec_runtime::Sandbox;

/// Tells the UID of a static pod from one that the API gives out.
pub(crate) const UID_PREFIX: &str = "static-";

pub(crate) fn is_static_uid(uid: &str) -> bool {
    uid.starts_with(UID_PREFIX)
}

/// For a mirror pod, the UID of its static pod.
pub(crate) fn mirrored_uid(pod: &Object) -> Option<&str> {
    pod.annotation(MIRROR_POD).filter(|uid| is_static_uid(uid))
}

/// Whether this is a static pod or its mirror.
pub(crate) fn is_static_pod(pod: &Object) -> bool {
    is_static_uid(pod.uid()) || mirrored_uid(pod).is_some()
}

/// The UID by which the API knows the pod of a sandbox. For a static pod that is its mirror's, and `None` without a
/// mirror: another pod may have its name.
pub(crate) fn api_uid(sandbox: &Sandbox, pods: Option<&Cache>) -> Option<String> {
    if !is_static_uid(&sandbox.pod_uid) {
        return Some(sandbox.pod_uid.clone());
    }
    let named = pods?.get(&sandbox.namespace, &sandbox.name)?;
    (mirrored_uid(&named)? == sandbox.pod_uid).then(|| named.uid().to_owned())
}
