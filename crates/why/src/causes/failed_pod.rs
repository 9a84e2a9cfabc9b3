//! Explains a pod that its node evicted, stopped or rejected. The pod's own reason and message are
//! relevant, not the exit codes of its containers.

use xebec_api::object::Object;

use crate::explanation::Explanation;
use crate::wording::{named, quoted};

/// Explains the failure. `None` if the pod has no reason of its own, and its containers explain it.
pub(crate) fn explain(pod: &Object) -> Option<Explanation> {
    let (reason, message) = (pod.text(&["status", "reason"]), quoted(pod.text(&["status", "message"])));
    let lower = message.to_lowercase();
    let (what, fix) = match reason {
        "" => return None,
        "Evicted" if lower.contains("memory") => (
            "was evicted",
            "Have it use less memory or request what it needs, so that it gets a node with room for it.",
        ),
        "Evicted"
            if ["ephemeral", "disk", "storage", "emptydir", "inode"].iter().any(|it| lower.contains(it)) =>
        {
            (
                "was evicted",
                "Have it write less to its disk, raise its limits of ephemeral-storage, or free space on the node.",
            )
        }
        "Evicted" => ("was evicted", "Free what the node is short of, or add a node."),
        "DeadlineExceeded" => {
            ("ran longer than it may", "Raise activeDeadlineSeconds, or have it finish sooner.")
        }
        "NodeLost" | "NodeShutdown" | "Terminated" => {
            ("was ended with its node", "Delete the pod: whatever owns it makes another.")
        }
        "AppArmor" | "PodOSNotSupported" | "SysctlForbidden" => {
            ("was refused by its node", "Correct that in its manifest, delete it, and apply it again.")
        }
        _ => ("was given up by its node", "Delete the pod: whatever owns it makes another."),
    };
    let why = if message.is_empty() { reason } else { &message };
    Some(Explanation::unhealthy(pod, format!("{} {what}: {why}.", named(pod))).fix(fix))
}
