//! The kubelet's paths below `nodes/NAME/proxy`. An agent has no such port, so the master answers for it.

use axum::response::{IntoResponse, Response};
use http::StatusCode;
use serde_json::json;
use xebec_api::error::{ApiError, Reason};
use xebec_api::object::Object;
use xebec_kinds::resource_table;

use crate::rest::Reply;
use crate::{ApiServer, ListOptions, RequestContext, Target};

/// Clients name no port, the usual one, or the one in the Node's status, which is unset.
pub(super) fn is_kubelet_port(port: &str) -> bool {
    matches!(port, "" | "10250" | "0")
}

pub(super) async fn serve(
    server: &ApiServer,
    node: &str,
    verb: &str,
    path: &str,
    reply: Reply,
) -> Result<Response, ApiError> {
    match (verb, path.trim_end_matches('/')) {
        ("get", "/healthz") => server.node_client(node).await.map(|_| "ok".into_response()),
        ("get", "/pods") => {
            let pods =
                Target::collection(resource_table::find("", "pods").expect("pods are in the table"), "");
            let options =
                ListOptions { field_selector: format!("spec.nodeName={node}"), ..ListOptions::default() };
            let items = server.list(&RequestContext::internal("proxy"), &pods, &options).await?.items;
            let items: Vec<_> = items.into_iter().map(Object::into_value).collect();
            Ok(reply.send(
                StatusCode::OK,
                &json!({"kind": "PodList", "apiVersion": "v1", "metadata": {}, "items": items}),
            ))
        }
        _ => {
            let message = format!(
                "a node serves GET /healthz and GET /pods; for a server on the node, use nodes/{node}:PORT/proxy"
            );
            Err(ApiError::new(Reason::NotFound, message))
        }
    }
}
