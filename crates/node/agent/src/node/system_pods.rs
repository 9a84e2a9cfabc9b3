//! Brings the system pods of this node to the agent's build after an upgrade.
//!
//! The system image is the agent's executable, and its name stays the same across builds. So no rollout notices a new
//! one, and the old proxy would run forever. The agent has their containers restarted, one pod at a time. An upgraded
//! pod that is not ready halts this.
//!
//! It deletes no pod, because it cannot know whether the store, a quota or a webhook would refuse the successor.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_model::pod::{self, is_ready, is_terminal};
use xebec_model::proxy_pod::is_proxy_pod;
use xebec_model::well_known::SYSTEM_IMAGE_TAG;
use xebec_model::{container, container_status};
use xebec_runtime::Runtime;
use xebec_runtime::image::system_image_name;

const STEP_INTERVAL: Duration = Duration::from_secs(2);

/// A run of an earlier build whose turn has come.
pub(crate) struct OutdatedRun {
    pub(crate) pod_uid: String,
    pub(crate) id: String,
}

#[derive(Debug, PartialEq, Eq)]
enum UpgradeStep<'a> {
    /// Restart the pod with this UID.
    Restart(&'a str),
    Wait,
    Done,
}

/// Runs until no system pod of this node is outdated. It repeats each request until the pod's status shows the effect.
pub(crate) async fn upgrade(
    pods: Arc<Cache>,
    runtime: Arc<dyn Runtime>,
    requests: mpsc::Sender<OutdatedRun>,
) {
    let current = match runtime.image_status(&system_image_name(SYSTEM_IMAGE_TAG)).await {
        Ok(Some(current)) => current,
        Ok(None) => return,
        Err(error) => {
            return tracing::warn!(%error, "cannot read the system image: system pods are not upgraded");
        }
    };
    loop {
        tokio::time::sleep(STEP_INTERVAL).await;
        let pods = pods.list();
        let uid = match plan_step(&pods, &current.digest) {
            UpgradeStep::Restart(uid) => uid,
            UpgradeStep::Wait => continue,
            UpgradeStep::Done => return,
        };
        let mut runs = runtime.sandbox(uid).map(|sandbox| sandbox.containers).unwrap_or_default();
        runs.retain(|run| current.names.contains(&run.image) && run.image_id != current.digest);
        for run in runs {
            tracing::debug!(uid, run = run.id, "restarting a system container of an earlier build");
            if requests.send(OutdatedRun { pod_uid: uid.to_owned(), id: run.id }).await.is_err() {
                return;
            }
        }
    }
}

fn plan_step<'a>(pods: &'a [Arc<Object>], digest: &str) -> UpgradeStep<'a> {
    let system_pods = pods.iter().map(Arc::as_ref).filter(|pod| is_system_pod(pod) && !is_terminal(pod));
    let (outdated, current): (Vec<&Object>, Vec<&Object>) =
        system_pods.partition(|pod| is_outdated(pod, digest));
    // A pod that is restarting is not ready, and so keeps its turn.
    let Some(next) =
        outdated.iter().copied().min_by_key(|pod| (is_ready(pod), !is_proxy_pod(pod), pod.name()))
    else {
        return UpgradeStep::Done;
    };
    if outdated.iter().any(|pod| pod.is_terminating()) || !current.into_iter().all(is_ready) {
        return UpgradeStep::Wait;
    }
    UpgradeStep::Restart(next.uid())
}

/// Whether this is one of the cluster's own proxy, DNS and ingress pods.
pub(crate) fn is_system_pod(pod: &Object) -> bool {
    pod.namespace() == "kube-system"
        && pod.controller_uid().is_some()
        && pod::spec::CONTAINERS
            .get(pod)
            .all(|container| container::IMAGE.get(container) == system_image_name(SYSTEM_IMAGE_TAG))
}

fn is_outdated(pod: &Object, digest: &str) -> bool {
    let mut statuses = pod::status::CONTAINER_STATUSES.get(pod);
    statuses
        .any(|status| container_status::IMAGE_ID.non_empty(status).is_some_and(|running| running != digest))
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::UpgradeStep::{Done, Restart, Wait};
    use super::*;

    fn pod(name: &str, digest: &str, ready: &str) -> Arc<Object> {
        Arc::new(Object::from_typed(&json!({
            "metadata": {"namespace": "kube-system", "name": name, "uid": name, "labels": {"k8s-app": name},
                "ownerReferences": [{"uid": "1", "controller": true}]},
            "spec": {"containers": [{"image": system_image_name(SYSTEM_IMAGE_TAG)}]},
            "status": {"containerStatuses": [{"imageID": digest}], "conditions": [{"type": "Ready", "status": ready}]},
        })))
    }

    #[test]
    fn outdated_pods_restart_one_at_a_time() {
        let mut pods = [pod("kube-dns", "old", "True"), pod("kube-proxy", "old", "True")];
        assert_eq!(plan_step(&pods, "old"), Done);
        assert_eq!(plan_step(&pods, "new"), Restart("kube-proxy"));
        Arc::make_mut(&mut pods[1]).set(&["metadata", "deletionTimestamp"], "2026-01-01T00:00:00Z");
        assert_eq!(plan_step(&pods, "new"), Wait);
        pods[1] = pod("kube-proxy", "", "False");
        assert_eq!(plan_step(&pods, "new"), Wait);
        pods[1] = pod("kube-proxy", "new", "True");
        assert_eq!(plan_step(&pods, "new"), Restart("kube-dns"));
        Arc::make_mut(&mut pods[0]).set(&["spec", "containers"], json!([{"image": "another"}]));
        assert_eq!(plan_step(&pods, "new"), Done);
    }
}
