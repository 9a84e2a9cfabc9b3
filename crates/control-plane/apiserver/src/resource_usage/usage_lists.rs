//! The usage of nodes and pods as the lists of `metrics.k8s.io`, for the REST API and for autoscalers.

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::time::rfc3339;
use xebec_json::{Value, json};
use xebec_messages::autoscaler::METRICS_SWITCHED_OFF;
use xebec_rpc::v1::{Usage, node_metrics_response, pod_metrics_response};

use super::{node_metrics, pod_metrics};
use crate::{ApiServer, RequestContext};

pub(crate) const VERSION: &str = "metrics.k8s.io/v1beta1";
/// The duration of a measurement by the agent.
const WINDOW: &str = "1s";

fn agents(server: &ApiServer) -> Result<&dyn super::NodeUsage, ApiError> {
    if !server.settings().serves_metrics {
        return Err(ApiError::new(Reason::NotFound, METRICS_SWITCHED_OFF));
    }
    server.node_usage().ok_or_else(no_agents)
}

fn no_agents() -> ApiError {
    ApiError::new(Reason::ServiceUnavailable, "this server has no connection to the nodes")
}

fn list(kind: &str, items: Vec<Value>) -> Value {
    json!({"kind": kind, "apiVersion": VERSION, "metadata": {}, "items": items})
}

/// The usage of nodes. An empty name selects all.
pub(crate) async fn node_metrics_list(
    server: &ApiServer,
    ctx: &RequestContext,
    name: &str,
    labels: &str,
) -> Result<Value, ApiError> {
    let measured = node_metrics(server, ctx, agents(server)?, name, labels).await?;
    let now = rfc3339(server.settings().clock.now());
    let items = measured.iter().filter_map(|node: &node_metrics_response::Node| {
        let usage = amounts(node.usage.as_ref()?);
        Some(json!({"metadata": {"name": node.name, "creationTimestamp": now}, "timestamp": now,
            "window": WINDOW, "usage": usage}))
    });
    Ok(list("NodeMetricsList", items.collect()))
}

/// The usage of pods. An empty namespace or name selects all.
pub(crate) async fn pod_metrics_list(
    server: &ApiServer,
    ctx: &RequestContext,
    [namespace, name]: [&str; 2],
    labels: &str,
) -> Result<Value, ApiError> {
    let agents = agents(server)?;
    let measured = pod_metrics(server, ctx, agents, namespace, name, labels).await?.pods;
    let now = rfc3339(server.settings().clock.now());
    let items = measured.iter().map(|pod: &pod_metrics_response::Pod| {
        let containers = pod.containers.iter().filter_map(|container| {
            Some(json!({"name": container.name, "usage": amounts(container.usage.as_ref()?)}))
        });
        json!({"metadata": {"name": pod.name, "namespace": pod.namespace, "creationTimestamp": now},
            "timestamp": now, "window": WINDOW, "containers": containers.collect::<Vec<Value>>()})
    });
    Ok(list("PodMetricsList", items.collect()))
}

fn amounts(usage: &Usage) -> Value {
    let Usage { cpu_nanocores, memory_working_set_bytes } = usage;
    json!({"cpu": format!("{cpu_nanocores}n"), "memory": memory_working_set_bytes.to_string()})
}
