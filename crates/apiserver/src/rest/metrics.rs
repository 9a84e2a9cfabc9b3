//! `metrics.k8s.io/v1beta1`: the current usage of nodes and pods, for `kubectl top`.
//!
//! This API is read-only and nothing of it is stored. Nodes that do not answer are left out, as in
//! metrics-server.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::Response;
use axum::routing::get;
use axum::{Extension, Router};
use http::StatusCode;
use http::request::Parts;
use serde_json::{Value, json};
use xebec_api::error::{ApiError, Reason};
use xebec_api::time::rfc3339;
use xebec_model::{list, object};
use xebec_rpc::v1::{Usage, node_metrics_response, pod_metrics_response};

use super::negotiate::{self, MediaType};
use super::query::Query;
use super::{Reply, RestApi, no_such_resource, resources};
use crate::metrics::NodeUsage;
use crate::{ApiServer, RequestContext};

const VERSION: &str = "metrics.k8s.io/v1beta1";
/// The duration of a measurement by the agent.
const WINDOW: &str = "1s";

pub(super) fn routes() -> Router<Arc<RestApi>> {
    Router::new().route("/apis/metrics.k8s.io/v1beta1/{*rest}", get(serve))
}

async fn serve(
    State(api): State<Arc<RestApi>>,
    Extension(ctx): Extension<RequestContext>,
    request: Request,
) -> Response {
    if api.server.remote_api(request.uri().path()).is_some() {
        return Box::pin(resources::handle(State(api), Extension(ctx), request)).await;
    }
    let reply = Reply::for_request(&request);
    let (parts, _) = request.into_parts();
    match read_metrics(&api, &ctx, &parts).await {
        Ok((media, value)) => reply.with_media_type(media).send(StatusCode::OK, &value),
        Err(error) => reply.fail(&error),
    }
}

async fn read_metrics(
    api: &RestApi,
    ctx: &RequestContext,
    parts: &Parts,
) -> Result<(MediaType, Value), ApiError> {
    let (media, _) = negotiate::form(&parts.headers, false)?;
    let query = Query::from_uri(&parts.uri);
    if !query.get("fieldSelector").is_empty() {
        return Err(ApiError::new(
            Reason::BadRequest,
            "metrics do not support field selectors: use a label selector",
        ));
    }
    let labels = query.get("labelSelector");
    let segments: Vec<&str> = parts.uri.path().split('/').filter(|segment| !segment.is_empty()).collect();
    let value = match segments.get(3..).unwrap_or_default() {
        ["nodes"] => nodes(&api.server, ctx, "").await?,
        ["nodes", name] => only_item(nodes(&api.server, ctx, name).await?, "nodes", name)?,
        ["pods"] => pod_metrics_list(&api.server, ctx, ["", ""], labels).await?,
        ["namespaces", namespace, "pods"] => {
            pod_metrics_list(&api.server, ctx, [*namespace, ""], labels).await?
        }
        ["namespaces", namespace, "pods", name] => {
            only_item(pod_metrics_list(&api.server, ctx, [*namespace, *name], labels).await?, "pods", name)?
        }
        _ => return Err(no_such_resource()),
    };
    Ok((media, value))
}

/// The only item of a list, as a separate object.
fn only_item(list: Value, plural: &str, name: &str) -> Result<Value, ApiError> {
    let item = list::ITEMS.in_json().get(&list).next().cloned();
    let mut item = item.ok_or_else(|| ApiError::not_found("metrics.k8s.io", plural, name))?;
    let kind = object::KIND.in_json();
    kind.set(&mut item, kind.get(&list).trim_end_matches("List"));
    object::API_VERSION.in_json().set(&mut item, VERSION);
    Ok(item)
}

fn agents(server: &ApiServer) -> Result<&Arc<dyn NodeUsage>, ApiError> {
    let agents = server.usage_slot().get();
    agents.ok_or_else(|| {
        ApiError::new(Reason::ServiceUnavailable, "this server has no connection to the nodes")
    })
}

fn list(kind: &str, items: Vec<Value>) -> Value {
    json!({"kind": kind, "apiVersion": VERSION, "metadata": {}, "items": items})
}

fn now(server: &ApiServer) -> String {
    rfc3339(server.settings().clock.now())
}

async fn nodes(server: &ApiServer, ctx: &RequestContext, name: &str) -> Result<Value, ApiError> {
    let measured = server.node_metrics(ctx, agents(server)?.as_ref(), name).await?;
    let now = now(server);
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
    let agents = agents(server)?.as_ref();
    let (measured, _) = server.pod_metrics(ctx, agents, namespace, name, labels).await?;
    let now = now(server);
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
