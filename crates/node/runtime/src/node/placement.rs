//! Keeps the node's cgroup and its shims in place. A host that does not permit this still runs pods, so
//! failures are warnings.

use super::{NodeRuntime, run_blocking};
use crate::cgroup::shim_cgroup;

impl NodeRuntime {
    /// Sets the common limits of all pods.
    pub(super) async fn apply_node_limits(&self) {
        let shared = self.shared.clone();
        let warnings = run_blocking(move || Ok(shared.node_cgroup.apply(shared.config.limits))).await;
        self.warn(warnings.unwrap_or_default());
    }

    /// Lets the kernel's wait for the next [`NodeRuntime::move_shim`] pass in the background.
    pub(super) fn prepare_shim_move(&self) {
        let hierarchies = self.shared.hierarchies.clone();
        // After a failure, that move waits itself.
        drop(tokio::task::spawn_blocking(move || hierarchies.prepare_move()));
    }

    /// Takes a shim out of the agent's service.
    pub(super) async fn move_shim(&self, uid: &str, pid: i32) {
        let hierarchies = self.shared.hierarchies.clone();
        let shim = shim_cgroup(&self.shared.config.cgroup_root, uid);
        let pod = self.cgroup(uid);
        if let Ok(Err(error)) = run_blocking(move || Ok(hierarchies.move_shim(pid, &shim, &pod))).await {
            self.warn(vec![format!("moving shims out of the agent's cgroup: {error}: set KillMode=process")]);
        }
    }
}
