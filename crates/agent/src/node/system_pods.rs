//! Replaces the system pods of this node after an upgrade.
//!
//! The system image is the agent's executable, and its name stays the same across builds. So no
//! rollout notices a new one, and the old proxy would run forever. The agent deletes such pods one
//! at a time, and their controllers create new ones. A new pod that is not ready halts this.

use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use xebec_api::object::{Object, list};
use xebec_client::{ApiError, Client, DeleteParams, ListParams};
use xebec_kinds::resource_table;
use xebec_model::untyped::pod::{is_ready, is_terminal};
use xebec_model::well_known::SYSTEM_IMAGE_TAG;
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

/// Runs until no system pod of this node is outdated, or the agent stops.
pub(crate) async fn upgrade(
    node_name: String,
    client: Client,
    runtime: Arc<dyn Runtime>,
    stop: CancellationToken,
) {
    let image = system_image_name(SYSTEM_IMAGE_TAG);
    let Ok(Some(current)) = runtime.image_status(&image).await else {
        return tracing::warn!(image, "cannot read the system image: system pods are not upgraded");
    };
    let step = || async {
        tokio::time::sleep(STEP_INTERVAL).await;
        execute_step(&client, &node_name, &image, &current.digest).await
    };
    while let Some(outcome) = stop.run_until_cancelled(step()).await {
        match outcome {
            Ok(true) => return,
            Ok(false) => {}
            Err(error) => tracing::debug!(%error, "cannot upgrade the system pods; retrying"),
        }
    }
}

/// Returns whether the upgrade is done.
async fn execute_step(client: &Client, node_name: &str, image: &str, digest: &str) -> Result<bool, ApiError> {
    let [nodes, pods] =
        ["nodes", "pods"].map(|plural| resource_table::find("", plural).expect("a built-in kind"));
    let node = client.get(nodes, "", node_name).await?;
    let on_node =
        ListParams { field_selector: format!("spec.nodeName={node_name}"), ..ListParams::default() };
    let found = client.list(pods, NAMESPACE, &on_node).await?.items;
    let step = plan_step(&node, &found, image, digest);
    if let UpgradeStep::Delete(pod) = step {
        client.delete(pods, NAMESPACE, pod, &DeleteParams::default()).await?;
        tracing::info!(pod, "replacing a system pod of an earlier build");
    }
    Ok(step == UpgradeStep::Done)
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
    let takes_pods = list(node, &["spec", "taints"]).next().is_none()
        && node.get(&["spec", "unschedulable"]).is_none_or(|value| value == false);
    let daemon = outdated
        .iter()
        .find(|pod| list(pod, &["metadata", "ownerReferences"]).any(|owner| owner["kind"] == "DaemonSet"));
    let next = daemon.or(outdated.first().filter(|_| takes_pods));
    next.map_or(UpgradeStep::Wait, |pod| UpgradeStep::Delete(pod.name()))
}

fn is_system_pod(pod: &Object, image: &str) -> bool {
    pod.controller_uid().is_some()
        && !is_terminal(pod)
        && list(pod, &["spec", "containers"]).all(|container| container["image"] == image)
}

fn is_outdated(pod: &Object, digest: &str) -> bool {
    let mut digests =
        list(pod, &["status", "containerStatuses"]).filter_map(|status| status["imageID"].as_str());
    digests.any(|running| !running.is_empty() && running != digest)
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
        let (open, cordoned) =
            (Object::default(), Object::from_typed(&json!({"spec": {"unschedulable": true}})));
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
