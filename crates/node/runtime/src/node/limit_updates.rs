//! Changes the limits of running pods. The agent writes the cgroups itself.

use xebec_files::write_without_sync;

use super::{NodeRuntime, run_blocking};
use crate::cgroup::WeightScale;
use crate::shim::protocol::RESIZED;
use crate::{ContainerPhase, Resources, RuntimeError};

impl NodeRuntime {
    pub(super) async fn resize_pod(&self, uid: &str, resources: Resources) -> Result<(), RuntimeError> {
        let _lock = self.lock(uid).await;
        let sandbox = self.require_sandbox(uid)?;
        if !sandbox.alive {
            return Err(RuntimeError::NoSandbox { pod_uid: uid.to_owned() });
        }
        let hierarchies = self.shared.hierarchies.clone();
        let cgroup = self.cgroup(uid);
        let record = self.run_dir(uid).join(RESIZED);
        let resources = Resources { cpuset: None, ..resources };
        run_blocking(move || {
            for exited in sandbox.containers.iter().filter(|run| run.phase != ContainerPhase::Running) {
                // Shared memory cannot be reclaimed. If that matters, the resize says so.
                if let Err(error) = hierarchies.release_exited(&format!("{cgroup}/{}", exited.id)) {
                    tracing::debug!(%error, id = exited.id, "an exited container keeps some resources");
                }
            }
            hierarchies.resize(&cgroup, &resources, WeightScale::Linear)?;
            let bytes = serde_json::to_vec(&resources).expect("limits have only string keys");
            write_without_sync(&record, &bytes)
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
        let hierarchies = self.shared.hierarchies.clone();
        let cgroup = self.container_cgroup(uid, id)?;
        run_blocking(move || hierarchies.resize(&cgroup, &resources, WeightScale::Logarithmic)).await
    }

    /// The cgroup of an existing container.
    pub(super) fn container_cgroup(&self, uid: &str, id: &str) -> Result<String, RuntimeError> {
        if !self.require_sandbox(uid)?.containers.iter().any(|container| container.id == id) {
            return Err(RuntimeError::NoContainer { pod_uid: uid.to_owned(), id: id.to_owned() });
        }
        Ok(format!("{}/{id}", self.cgroup(uid)))
    }
}
