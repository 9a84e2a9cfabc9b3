//! The Nodes and Deployments that both control planes get, by REST.

use std::collections::HashSet;
use std::time::Duration;

use anyhow::{Context as _, Result};
use http_body_util::BodyExt as _;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::{condition, taint};

use crate::api::connection::{ApiEndpoint, ApiRequest};
use crate::api::workload::{post, send_all};
use crate::node::pod_spec;
use crate::objects::{deployment, is_rolled_out};

const REPLICAS: usize = 30;
const CLIENTS: usize = 8;
const NODES: &str = "/api/v1/nodes";
const DEPLOYMENTS: &str = "/apis/apps/v1/namespaces/default/deployments";
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const TIMEOUT: Duration = Duration::from_secs(3600);

pub(super) struct KwokWorkload {
    pub(super) nodes: usize,
    pub(super) pods: usize,
}

impl KwokWorkload {
    /// Waits until the controllers run.
    pub(super) async fn prepare(&self, endpoint: &ApiEndpoint) -> Result<()> {
        let mut connection = endpoint.connect().await?;
        let account = || ApiRequest::get("/api/v1/namespaces/default/serviceaccounts/default".into());
        let has_account = async {
            while connection.call(account()).await.is_err() {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(120), has_account).await.context("no controllers run")
    }

    /// Returns when all pods are available.
    pub(super) async fn run(&self, endpoint: &ApiEndpoint) -> Result<()> {
        let takes_pods = |node: &Object| condition::is_true(node, "Ready") && taint::taints(node).is_empty();
        create_and_wait(endpoint, NODES, self.nodes, node, takes_pods).await?;
        create_and_wait(endpoint, DEPLOYMENTS, self.pods / REPLICAS, application, is_rolled_out).await
    }
}

async fn create_and_wait(
    endpoint: &ApiEndpoint,
    collection: &'static str,
    count: usize,
    object: fn(usize) -> Value,
    is_ready: fn(&Object) -> bool,
) -> Result<()> {
    let request = move |number| (number < count).then(|| post(collection.into(), &object(number)));
    send_all(endpoint.connect_many(CLIENTS).await?, request).await?;
    let waited = tokio::time::timeout(TIMEOUT, wait_until_ready(endpoint, collection, count, is_ready)).await;
    waited.with_context(|| format!("the objects in {collection} do not become ready"))?
}

/// Watches, because lists would add to the cost. A watch that the server ends begins anew.
async fn wait_until_ready(
    endpoint: &ApiEndpoint,
    collection: &str,
    count: usize,
    is_ready: fn(&Object) -> bool,
) -> Result<()> {
    let mut connection = endpoint.connect().await?;
    let mut ready = HashSet::new();
    loop {
        let mut events = connection.open(ApiRequest::get(format!("{collection}?watch=true"))).await?;
        let mut unread = Vec::new();
        while let Some(frame) = events.frame().await {
            unread.extend_from_slice(&frame?.into_data().unwrap_or_default());
            let whole_lines = memchr::memrchr(b'\n', &unread).map_or(0, |end| end + 1);
            for line in unread[..whole_lines].split_inclusive(|byte| *byte == b'\n') {
                let object = Object::from_typed(&xebec_json::parse(line)?["object"]);
                if is_ready(&object) {
                    ready.insert(object.name().to_owned());
                }
            }
            unread.drain(..whole_lines);
            if ready.len() == count {
                return Ok(());
            }
        }
    }
}

fn node(number: usize) -> Value {
    let name = format!("kwok-{number}");
    let size = json!({"cpu": "32", "memory": "256Gi", "pods": "110"});
    json!({"apiVersion": "v1", "kind": "Node",
        "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name, "kubernetes.io/os": "linux"}},
        "status": {"allocatable": size, "capacity": size}})
}

fn application(number: usize) -> Value {
    let mut spec = pod_spec();
    spec["containers"][0]["resources"] = json!({"requests": {"cpu": "100m", "memory": "64Mi"}});
    deployment("default", &format!("app-{number}"), REPLICAS, spec)
}
