//! Keeps the upgrade of a master from replacing system pods.
//!
//! A pod runs the binary of its node, and leaders of two releases would undo each other's templates. So a template changes only
//! while every ready node runs the leader's release.

use xebec_api::object::Object;
use xebec_model::{node, workload};

use crate::ensure::{ensure, merged};
use crate::nodes::node_health;
use crate::plan::Plan;
use crate::resources::NODES;
use crate::view::ClusterView;

/// Like [`ensure`], for a Deployment or a DaemonSet.
pub(super) fn ensure_workload(view: &dyn ClusterView, resource: &str, mut desired: Object, plan: &mut Plan) {
    let stored = view.get(resource, desired.namespace(), desired.name());
    if stored.is_some_and(|stored| merged(&stored, desired.clone()) != stored) && has_other_release(view) {
        workload::spec::TEMPLATE.remove(&mut desired);
    }
    ensure(view, resource, desired, plan);
}

fn has_other_release(view: &dyn ClusterView) -> bool {
    let own = xebec_api::release::version();
    view.scan(NODES, None).filter(node_health::is_ready).any(|node| {
        let version = node::status::node_info::KUBELET_VERSION.get(&node);
        // Release 0.1.0 names itself only as the runtime.
        let runtime = node::status::node_info::CONTAINER_RUNTIME_VERSION.get(&node);
        (version.contains("xebec") || runtime.starts_with("xebec://")) && version != own
    })
}
