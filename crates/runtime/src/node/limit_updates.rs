//! Changes the limits of running pods. The agent writes the cgroups itself, so that it also works for the
//! shims of earlier versions.

use xebec_files::write_without_sync;

use super::{NodeRuntime, run_blocking};
use crate::cgroup::WeightScale;
use crate::shim::protocol::{RESIZED, read_json};
use crate::{ContainerPhase, ContainerSpec, Resources, RuntimeError};

/// Earlier shims ignore the CPU set and the huge pages of a container. On cgroup v1, they also reset the
/// pod's limits to those of its creation whenever a container starts.
const FIRST_RESIZING_VERSION: u32 = 5;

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

    /// Whether the pod's shim is too old to start a container with the right limits.
    pub(super) fn must_correct_limits(&self, uid: &str, resources: &Resources) -> bool {
        let dir = self.run_dir(uid);
        let is_affected =
            resources.cpuset.is_some() || !resources.huge_pages.is_empty() || dir.join(RESIZED).exists();
        is_affected && self.has_shim_before(uid, FIRST_RESIZING_VERSION)
    }

    /// Starts a container with such a shim, and sets the limits afterwards.
    pub(super) async fn start_and_correct_limits(
        &self,
        uid: &str,
        mut spec: ContainerSpec,
    ) -> Result<(), RuntimeError> {
        let id = spec.id.clone();
        let resources = spec.resources.clone();
        // cgroup v1 would reject a quota above the one to which the shim resets the pod.
        spec.resources.cpu_limit_millis = None;
        let started = self.request_start(uid, spec).await;
        let mut corrected = self.restore_pod_limits(uid).await;
        if started.is_ok() {
            corrected = corrected.and(self.resize_container(uid, &id, resources).await);
        }
        if let Err(error) = corrected {
            tracing::warn!(pod_uid = uid, id, %error, "cannot correct the limits of a pod with an older shim");
        }
        started
    }

    async fn restore_pod_limits(&self, uid: &str) -> Result<(), RuntimeError> {
        match read_json(&self.run_dir(uid).join(RESIZED)) {
            Some(resources) => self.resize_pod(uid, resources).await,
            None => Ok(()),
        }
    }
}
