//! Changes the limits of running pods. The agent writes the cgroups itself, so that it also works for the
//! shims of earlier versions.

use std::fs;

use super::{NodeRuntime, run_blocking};
use crate::shim::protocol::RESIZED;
use crate::shim::write_atomically;
use crate::{Resources, RuntimeError};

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
        if !self.require_sandbox(uid)?.containers.iter().any(|container| container.id == id) {
            return Err(RuntimeError::NoContainer { pod_uid: uid.to_owned(), id: id.to_owned() });
        }
        let (hierarchies, cgroup) = (self.shared.hierarchies.clone(), format!("{}/{id}", self.cgroup(uid)));
        run_blocking(move || hierarchies.resize(&cgroup, &resources)).await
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
