//! Explains a pod that its node evicted, stopped or rejected. The pod's own reason and message are
//! relevant, not the exit codes of its containers.

use xebec_apimachinery::object::Object;
use xebec_messages::eviction::EvictionCause;
use xebec_model::pod;

use crate::explanation::Explanation;
use crate::wording::inline_message;

/// Explains the failure. `None` if the pod has no reason of its own, and its containers explain it.
pub(crate) fn explain(pod: &Object) -> Option<Explanation> {
    let reason = pod::status::REASON.get(pod);
    let message = inline_message(pod::status::MESSAGE.get(pod));
    let (outcome, fix) = match reason {
        "" => return None,
        "Evicted" => ("was evicted", eviction_fix(EvictionCause::parse(&message))),
        "DeadlineExceeded" => {
            ("exceeded its deadline", "Raise activeDeadlineSeconds, or make the pod finish sooner.")
        }
        "NodeLost" | "NodeShutdown" | "Terminated" => {
            ("was terminated when its node went down", "Delete the pod so that its controller replaces it.")
        }
        "NodePorts" => {
            ("was rejected by its node", "Choose another hostPort, or remove nodeName from the manifest.")
        }
        "AppArmor" | "PodOSNotSupported" | "SysctlForbidden" => (
            "was rejected by its node",
            "Correct the manifest, delete the pod, and apply the manifest again.",
        ),
        _ => ("was marked as failed by its node", "Delete the pod so that its controller replaces it."),
    };
    let cause = if message.is_empty() { reason } else { &message };
    Some(Explanation::unhealthy(pod, format!("{outcome}: {cause}.")).fix(fix))
}

pub(super) fn eviction_fix(cause: EvictionCause) -> &'static str {
    match cause {
        EvictionCause::Memory => {
            "Reduce its memory usage, or raise its memory request so that it gets a node with enough memory."
        }
        EvictionCause::Disk => {
            "Reduce its disk usage, raise its ephemeral-storage limit, or free up space on the node."
        }
        EvictionCause::EmptyDir => "Raise the sizeLimit of that volume, or write less to it.",
        EvictionCause::Other => "Free up that resource on the node, or add a node.",
    }
}
