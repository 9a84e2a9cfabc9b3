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
use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_json::Value;
use xebec_model::{list, object};

use super::negotiate::{self, MediaType};
use super::query::Query;
use super::{Reply, RestApi, no_such_resource, resources};
use crate::RequestContext;
use crate::resource_usage::usage_lists::{VERSION, node_metrics_list, pod_metrics_list};

pub(super) fn routes() -> Router<Arc<RestApi>> {
    Router::new().route("/apis/metrics.k8s.io/v1beta1/{*rest}", get(serve))
}

async fn serve(
    State(api): State<Arc<RestApi>>,
    Extension(ctx): Extension<RequestContext>,
    request: Request,
) -> Response {
    if api.server.aggregator().remote_api(request.uri().path()).is_some() {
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
        return Err(bad_request("metrics do not support field selectors: use a label selector"));
    }
    let labels = query.get("labelSelector");
    let segments: Vec<&str> = parts.uri.path().split('/').filter(|segment| !segment.is_empty()).collect();
    let value = match segments.get(3..).unwrap_or_default() {
        ["nodes"] => node_metrics_list(&api.server, ctx, "", labels).await?,
        ["nodes", name] => {
            only_item(node_metrics_list(&api.server, ctx, name, labels).await?, "nodes", name)?
        }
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
