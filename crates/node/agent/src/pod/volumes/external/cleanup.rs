//! Looks after the volumes that no worker does: it releases those of pods that have finished, or that were
//! deleted while the agent was down, and gives CSI drivers their calls for running pods.

use std::sync::Arc;
use std::time::Duration;

use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_host::wakeups::next_tick;
use xebec_model::pod::is_terminal;
use xebec_runtime::Runtime;

use super::ExternalVolumes;
use super::records::VolumeBackend;
use super::request::VolumeRequest;
use crate::pod::volumes::error::VolumeError;

const RELEASE_INTERVAL: Duration = Duration::from_secs(2);
/// A node may not watch claims, so it asks this often whether they have grown.
const REFRESH_INTERVAL: Duration = Duration::from_secs(30);

impl ExternalVolumes {
    /// Never returns. `pods` must be synced: the volumes of pods that it does not list are released.
    pub(crate) async fn maintain(self: Arc<Self>, pods: Arc<Cache>, runtime: Arc<dyn Runtime>) {
        let release = async {
            loop {
                if let Err(error) = self.release_unused(&pods, &*runtime).await {
                    tracing::warn!(%error, "failed to release a volume; retrying");
                    tokio::time::sleep(REFRESH_INTERVAL).await;
                }
                next_tick(RELEASE_INTERVAL).await;
            }
        };
        let refresh = async {
            loop {
                tokio::time::sleep(REFRESH_INTERVAL).await;
                for pod in pods.list() {
                    if let Err(error) = self.refresh_pod(&pod).await {
                        tracing::warn!(pod = pod.name(), %error, "failed to refresh a CSI volume");
                    }
                }
            }
        };
        Box::pin(futures::future::join(release, refresh)).await;
    }

    async fn release_unused(&self, pods: &Cache, runtime: &dyn Runtime) -> Result<(), VolumeError> {
        // In this order: a pod is in the cache before it has a sandbox, and has a sandbox before it has records.
        let mut unused = self.records.pods()?;
        unused.retain(|uid| !self.holds.is_holder(uid));
        let active = |uid: &str, pod: &Object| pod.uid() == uid && !is_terminal(pod);
        if !unused.is_empty() {
            let pods = pods.list();
            unused.retain(|uid| !pods.iter().any(|pod| active(uid, pod)));
        }
        if !unused.is_empty() {
            let sandboxes = runtime.list().await?;
            unused.retain(|uid| !sandboxes.iter().any(|sandbox| sandbox.pod_uid == *uid && !sandbox.stopped));
        }
        let mut outcome = Ok(());
        for uid in unused {
            outcome = outcome.and(self.release(&uid).await);
        }
        outcome
    }

    async fn refresh_pod(&self, pod: &Arc<Object>) -> Result<(), VolumeError> {
        let mut outcome = Ok(());
        for (name, record) in self.records.list_pod(pod.uid())? {
            if matches!(&record.backend, VolumeBackend::Csi(volume) if volume.needs_refresh) {
                let mut request = VolumeRequest::resolve(&self.client, pod, &name).await?;
                request.label = record.label.clone();
                outcome = outcome.and(self.csi.refresh(&request).await);
            }
        }
        outcome
    }
}
