//! Replaces the system pods of this node after an upgrade.
//!
//! The system image is the agent's executable, and its name stays the same across builds. So no
//! rollout notices a new one, and the old proxy would run forever. The agent deletes such pods one
//! at a time, and their controllers create new ones. A new pod that is not ready halts this.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use xebec_api::object::Object;
use xebec_client::{ApiError, Client, DeleteParams, ListParams};
use xebec_model::pod::{self, is_ready, is_terminal};
use xebec_model::well_known::SYSTEM_IMAGE_TAG;
use xebec_model::{container, container_status, node, object, owner_reference};
use xebec_runtime::Runtime;
use xebec_runtime::image::system_image_name;

const NAMESPACE: &str = "kube-system";
/// The pause between two steps, in which a replacement is created and scheduled.
const STEP_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Debug, PartialEq, Eq)]
enum UpgradeStep<'a> {
    Delete(&'a str),
    Wait,
    Done,
}

/// Runs until no system pod of this node is outdated.
pub(crate) async fn upgrade(node_name: String, client: Client, runtime: Arc<dyn Runtime>) {
    let image = system_image_name(SYSTEM_IMAGE_TAG);
    let Ok(Some(current)) = runtime.image_status(&image).await else {
        return tracing::warn!(image, "cannot read the system image: system pods are not upgraded");
    };
    loop {
        tokio::time::sleep(STEP_INTERVAL).await;
        match execute_step(&client, &node_name, &image, &current.digest).await {
            Ok(ControlFlow::Break(())) => return,
            Ok(ControlFlow::Continue(())) => {}
            Err(error) => tracing::debug!(%error, "cannot upgrade the system pods; retrying"),
        }
    }
}

async fn execute_step(
    client: &Client,
    node_name: &str,
    image: &str,
    digest: &str,
) -> Result<ControlFlow<()>, ApiError> {
    let node = client.get(node::KIND, "", node_name).await?;
    let field_selector = format!("{}={node_name}", pod::spec::NODE_NAME);
    let on_node = ListParams { field_selector, ..ListParams::default() };
    let found = client.list(pod::KIND, NAMESPACE, &on_node).await?.items;
    let step = plan_step(&node, &found, image, digest);
    if let UpgradeStep::Delete(pod) = step {
        client.delete(pod::KIND, NAMESPACE, pod, &DeleteParams::default()).await?;
        tracing::info!(pod, "replacing a system pod of an earlier build");
    }
    Ok(if step == UpgradeStep::Done { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
}

fn plan_step<'a>(node: &Object, pods: &'a [Object], image: &str, digest: &str) -> UpgradeStep<'a> {
    let system_pods = pods.iter().filter(|pod| is_system_pod(pod, image));
    let (outdated, current): (Vec<&Object>, Vec<&Object>) =
        system_pods.partition(|pod| is_outdated(pod, digest));
    if outdated.is_empty() {
        return UpgradeStep::Done;
    }
    if outdated.iter().any(|pod| pod.is_terminating()) || !current.into_iter().all(is_ready) {
        return UpgradeStep::Wait;
    }
    // Only a DaemonSet is sure to find a place for its pod while this node takes no others.
    let takes_pods = node::spec::TAINTS.get(node).is_empty() && !node::spec::UNSCHEDULABLE.get(node);
    let is_daemon_set = |owner| owner_reference::KIND.get(owner) == "DaemonSet";
    let daemon = outdated.iter().find(|pod| object::metadata::OWNER_REFERENCES.get(pod).any(is_daemon_set));
    let next = if takes_pods { daemon.or(outdated.first()) } else { daemon };
    next.map_or(UpgradeStep::Wait, |pod| UpgradeStep::Delete(pod.name()))
}

fn is_system_pod(pod: &Object, image: &str) -> bool {
    pod.controller_uid().is_some()
        && !is_terminal(pod)
        && pod::spec::CONTAINERS.get(pod).all(|container| container::IMAGE.get(container) == image)
}

fn is_outdated(pod: &Object, digest: &str) -> bool {
    let mut statuses = pod::status::CONTAINER_STATUSES.get(pod);
    statuses
        .any(|status| container_status::IMAGE_ID.non_empty(status).is_some_and(|running| running != digest))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::UpgradeStep::{Delete, Done, Wait};
    use super::*;

    fn pod(name: &str, owner: &str, digest: &str, ready: &str) -> Object {
        Object::from_typed(&json!({
            "metadata": {"name": name, "ownerReferences": [{"kind": owner, "uid": "1", "controller": true}]},
            "spec": {"containers": [{"image": "system"}]},
            "status": {"containerStatuses": [{"imageID": digest}], "conditions": [{"type": "Ready", "status": ready}]},
        }))
    }

    #[test]
    fn outdated_pods_go_one_at_a_time_and_only_if_they_can_return() {
        let open = Object::default();
        let cordoned = Object::from_typed(&json!({"spec": {"unschedulable": true}}));
        let mut pods = [pod("dns", "ReplicaSet", "old", "True"), pod("proxy", "DaemonSet", "old", "True")];
        assert_eq!(plan_step(&open, &pods, "system", "old"), Done);
        assert_eq!(plan_step(&open, &pods, "another image", "new"), Done);
        assert_eq!(plan_step(&cordoned, &pods, "system", "new"), Delete("proxy"));
        pods[1].set(&["metadata", "deletionTimestamp"], "2026-01-01T00:00:00Z");
        assert_eq!(plan_step(&open, &pods, "system", "new"), Wait);
        pods[1] = pod("proxy", "DaemonSet", "", "False");
        assert_eq!(plan_step(&open, &pods, "system", "new"), Wait);
        pods[1] = pod("proxy", "DaemonSet", "new", "True");
        assert_eq!(plan_step(&cordoned, &pods, "system", "new"), Wait);
        assert_eq!(plan_step(&open, &pods, "system", "new"), Delete("dns"));
    }
}
