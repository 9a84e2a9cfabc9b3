//! Keeps the upgrade of a master from replacing system pods.
//!
//! A pod runs the binary of its node, and leaders of two releases would undo each other's templates. So a template changes only
//! while every ready node runs the leader's release.

use xebec_apimachinery::object::Object;
use xebec_model::{container, node, probe, workload};

use crate::ensure::{ensure, merged};
use crate::nodes::node_health;
use crate::plan::Plan;
use crate::resources::NODES;
use crate::view::ClusterView;

/// Like [`ensure`], for a Deployment or a DaemonSet.
pub(super) fn ensure_workload(view: &dyn ClusterView, resource: &str, mut desired: Object, plan: &mut Plan) {
    let stored = view.get(resource, desired.namespace(), desired.name());
    if let Some(stored) = stored {
        keep_readiness_period(&stored, &mut desired);
        if merged(&stored, desired.clone()) != stored && has_other_release(view) {
            workload::spec::TEMPLATE.remove(&mut desired);
        }
    }
    ensure(view, resource, desired, plan);
}

/// Keeps a period of one second, which releases up to 0.3.0 stored and later ones have kept. The longer period saves
/// too little to end the connections of running pods.
fn keep_readiness_period(stored: &Object, desired: &mut Object) {
    let containers = workload::spec::template::spec::CONTAINERS;
    for (stored, desired) in containers.get(stored).zip(containers.items_mut(desired)) {
        if probe::PERIOD_SECONDS.get(container::READINESS_PROBE.get(stored)) == 1
            && let Some(probe) = container::READINESS_PROBE.find_mut(desired)
        {
            probe::PERIOD_SECONDS.set(probe, 1);
        }
    }
}

fn has_other_release(view: &dyn ClusterView) -> bool {
    let own = xebec_apimachinery::release::version();
    view.scan(NODES, None).filter(node_health::is_ready).any(|node| {
        let version = node::status::node_info::KUBELET_VERSION.get(&node);
        version.contains("xebec") && version != own
    })
}
