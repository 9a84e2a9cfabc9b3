//! The note on a deleted claim that a sleeping workload still needs. Such a claim takes the pods that wake.

use xebec_apimachinery::object::Object;

/// The annotation of the claim, with the workload as `KIND/NAME`.
pub const KEPT_FOR: &str = "xebec.io/kept-for";

/// The value of [`KEPT_FOR`] for a workload.
#[must_use]
pub fn note(workload: &Object) -> String {
    format!("{}/{}", workload.kind(), workload.name())
}

/// Reads the kind and the name from a claim's [`note`].
#[must_use]
pub fn find_keeper(claim: &Object) -> Option<(&str, &str)> {
    claim.annotation(KEPT_FOR)?.split_once('/')
}

/// Whether a claim is deleted, and takes no further pod.
#[must_use]
pub fn is_closed(claim: &Object) -> bool {
    claim.is_terminating() && find_keeper(claim).is_none()
}
