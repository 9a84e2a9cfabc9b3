//! What a node that fences itself and the leader know about each other. All of it is in the Node object.
//!
//! The agent renews its lease by reading its Node. A read sees every earlier write, so a master without a
//! current leader cannot answer it. Once the Node has the taint `unreachable`, no read renews the lease, and
//! the pods of StatefulSets are gone after the announced delay. The leader then adds the taint [`FENCED`].

use std::time::Duration;

use xebec_apimachinery::object::Object;

use crate::taint::{UNREACHABLE, taints};
use crate::{object, owner_reference, pod};

/// The annotation of a Node with the seconds from its last renewal until its StatefulSets' pods are gone.
pub const FENCE_DELAY: &str = "xebec.io/fences-itself-after-seconds";
/// The taint of a node that has fenced itself.
pub const FENCED: &str = "xebec.io/fenced";

/// The delay that a node announces. `None` if it does not fence itself.
#[must_use]
pub fn fence_delay(node: &Object) -> Option<Duration> {
    let seconds: u32 = node.annotation(FENCE_DELAY)?.parse().ok()?;
    Some(Duration::from_secs(seconds.into()))
}

/// Whether a read of this Node renews its lease.
#[must_use]
pub fn renews_lease(node: &Object) -> bool {
    !taints(node).iter().any(|taint| taint.key == UNREACHABLE || taint.key == FENCED)
}

/// Whether the controller of a pod is a StatefulSet.
#[must_use]
pub fn is_of_stateful_set(pod: &Object) -> bool {
    object::metadata::OWNER_REFERENCES.get(pod).any(|owner| {
        owner_reference::KIND.get(owner) == "StatefulSet" && owner_reference::CONTROLLER.get(owner)
    })
}

/// Whether a pod has the name and the hostname of a StatefulSet's pod. Neither can change, so such a pod has
/// needed the lease since its creation, whoever owned it when its node was cut off.
#[must_use]
pub fn has_ordinal_identity(pod: &Object) -> bool {
    pod::spec::HOSTNAME.get(pod) == pod.name()
        && pod.name().rsplit_once('-').is_some_and(|(_, ordinal)| ordinal.parse::<u32>().is_ok())
}

/// Whether a pod runs only under its node's lease. This includes orphans, which a StatefulSet may adopt while
/// the node is cut off.
#[must_use]
pub fn needs_lease(pod: &Object) -> bool {
    is_of_stateful_set(pod)
        || has_ordinal_identity(pod)
        || pod.labels().any(|(key, _)| key == "statefulset.kubernetes.io/pod-name")
}
