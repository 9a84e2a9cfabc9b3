//! Pods that only sleep, for the measurements of a cluster at rest.

use std::time::Duration;

use anyhow::{Context, Result};
use xebec_apimachinery::object::Object;
use xebec_client::Client;
use xebec_json::json;
use xebec_model::{condition, pod};

use crate::node::pod_spec;

const TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Creates the pods, and waits until they are Ready.
pub(crate) async fn run(client: &Client, count: usize) -> Result<()> {
    for index in 0..count {
        let pod = json!({"apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": format!("idle-{index}"), "namespace": "default"}, "spec": pod_spec()});
        client.create(pod::KIND, &Object::from_json(pod.to_string().as_bytes())?).await?;
    }
    wait_until_ready(client, "default", count).await
}

/// Waits for the proxy of each node, and two pods each of DNS and the ingress.
pub(crate) async fn wait_for_system_pods(client: &Client, nodes: usize) -> Result<()> {
    wait_until_ready(client, "kube-system", nodes + 4).await
}

async fn wait_until_ready(client: &Client, namespace: &str, count: usize) -> Result<()> {
    let ready = async {
        loop {
            let pods = client.list(pod::KIND, namespace, &Default::default()).await?;
            if pods.items.iter().filter(|pod| condition::is_true(pod, "Ready")).count() == count {
                return anyhow::Ok(());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    let outcome = tokio::time::timeout(TIMEOUT, ready).await;
    outcome.with_context(|| format!("timed out waiting for {count} Ready pods in {namespace}"))?
}
