//! Static pods: pods that a node runs from the files of a folder, whether or not it reaches a master.
//!
//! ```text
//!   folder ─► runner ─► the pod's object, in memory ◄──► worker
//!                              └─► mirror pod in the API
//! ```
//!
//! The object in memory stands in for the API: the worker reads it and writes its status there. The mirror pod
//! only shows it, and no change of the mirror reaches the pod.

mod folder;
mod manifest;
mod mirror;
pub(crate) mod runner;

use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_model::well_known::MIRROR_POD;
use xebec_runtime::Sandbox;

/// Tells the UID of a static pod from one that the API gives out.
const UID_PREFIX: &str = "static-";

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
