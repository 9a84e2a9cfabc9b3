//! An upgrade rolls out the system Deployments, which start a new pod before an old one goes. That pod
//! must not cost a user's pod: the rollout frees its room anyway.

use std::collections::BTreeMap;
use std::sync::Arc;

use xebec_model::well_known::POD_TEMPLATE_HASH;

use crate::{NodeInfo, PodInfo};

/// The priority of `system-cluster-critical`.
const SYSTEM_PRIORITY: i64 = 2_000_000_000;

pub(super) fn is_system_pod(pod: &PodInfo) -> bool {
    pod.priority >= SYSTEM_PRIORITY && pod.namespace == "kube-system"
}

/// Whether `pod` is a system pod, and some system app has pods of two templates. Any app counts, since
/// its extra pod may have taken the room of another.
pub(super) fn spares_user_pods(pod: &PodInfo, nodes: &[NodeInfo]) -> bool {
    let placed = nodes.iter().flat_map(|node| node.pods.iter()).map(Arc::as_ref);
    let mut templates = std::iter::once(pod).chain(placed).filter_map(system_template);
    let mut hashes = BTreeMap::new();
    is_system_pod(pod) && templates.any(|(app, hash)| *hashes.entry(app).or_insert(hash) != hash)
}

/// The app and the template hash of a system Deployment's pod.
fn system_template(pod: &PodInfo) -> Option<(&str, &str)> {
    if is_system_pod(pod) { pod.label("k8s-app").zip(pod.label(POD_TEMPLATE_HASH)) } else { None }
}
