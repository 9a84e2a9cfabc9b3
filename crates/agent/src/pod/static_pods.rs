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

use xebec_api::object::Object;
use xebec_model::well_known::MIRROR_POD;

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
