//! The pod of the Service proxy, which a node must never be without. A deleted one gets its successor at once, and runs until that has
//! taken its sockets. One that crashes starts again without the usual pauses.

use xebec_apimachinery::object::Object;

use crate::object::metadata;

/// Whether a pod belongs to the proxy's DaemonSet.
#[must_use]
pub fn is_proxy_pod(pod: &Object) -> bool {
    pod.namespace() == "kube-system" && metadata::LABELS.get(pod).text("k8s-app") == "kube-proxy"
}
