//! Changes the limits of running pods. The agent writes the cgroups itself, so that it also works for the
//! shims of earlier versions.

use std::fs;

use super::sandboxes::live_identity;
use super::{NodeRuntime, run_blocking};
use crate::shim::protocol::RESIZED;
use crate::shim::write_atomically;
use crate::{Resources, RuntimeError};

/// Earlier shims ignore the CPU set and the huge pages of a container.
const FIRST_VERSION_WITH_CPUSETS: u32 = 5;

impl NodeRuntime {
    pub(super) async fn resize_pod(&self, uid: &str, resources: Resources) -> Result<(), RuntimeError> {
        let _lock = self.lock(uid).await;
        if !self.require_sandbox(uid)?.alive {
            return Err(RuntimeError::NoSandbox { pod_uid: uid.to_owned() });
        }
        let (hierarchies, cgroup) = (self.shared.hierarchies.clone(), self.cgroup(uid));
        let (record, resources) = (self.run_dir(uid).join(RESIZED), Resources { cpuset: None, ..resources });
        run_blocking(move || {
            hierarchies.resize(&cgroup, &resources)?;
            let bytes = serde_json::to_vec(&resources).expect("limits have only string keys");
            write_atomically(&record, &bytes)
                .map_err(|error| RuntimeError::io("saving the pod's limits", error))
        })
        .await
    }

    pub(super) async fn resize_container(
        &self,
        uid: &str,
        id: &str,
        resources: Resources,
    ) -> Result<(), RuntimeError> {
        let (hierarchies, cgroup) = (self.shared.hierarchies.clone(), self.container_cgroup(uid, id)?);
        run_blocking(move || hierarchies.resize(&cgroup, &resources)).await
    }

    /// The cgroup of an existing container.
    pub(super) fn container_cgroup(&self, uid: &str, id: &str) -> Result<String, RuntimeError> {
        if !self.require_sandbox(uid)?.containers.iter().any(|container| container.id == id) {
            return Err(RuntimeError::NoContainer { pod_uid: uid.to_owned(), id: id.to_owned() });
        }
        Ok(format!("{}/{id}", self.cgroup(uid)))
    }

    /// Sets the limits of a new container that its shim does not know.
    pub(super) async fn complete_limits(&self, uid: &str, id: &str, resources: Resources) {
        let has_newer_limits = resources.cpuset.is_some() || !resources.huge_pages.is_empty();
        if has_newer_limits
            && live_identity(&self.run_dir(uid)).is_some_and(|shim| shim.version < FIRST_VERSION_WITH_CPUSETS)
            && let Err(error) = self.resize_container(uid, id, resources).await
        {
            tracing::warn!(pod_uid = uid, id, %error, "cannot set the CPUs and huge pages of a container");
        }
    }

    /// Restores the limits of a resized pod after the start of a container. On cgroup v1, shims of earlier
    /// versions reset them to those of the pod's creation.
    pub(super) async fn restore_pod_limits(&self, uid: &str) {
        let Ok(bytes) = fs::read(self.run_dir(uid).join(RESIZED)) else { return };
        if let Ok(resources) = serde_json::from_slice(&bytes)
            && let Err(error) = self.resize_pod(uid, resources).await
        {
            tracing::warn!(pod_uid = uid, %error, "cannot restore the limits of a resized pod");
        }
    }
}
