//! The kubelet's paths below `nodes/NAME/proxy`. The master answers them itself or through a tunnel, so they
//! work without the agent's port.

use axum::response::{IntoResponse, Response};
use http::StatusCode;
use tonic::Code;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_kinds::resource_table;
use xebec_metrics::OPEN_METRICS;
use xebec_model::node::status::daemon_endpoints::kubelet_endpoint;
use xebec_node_rpc::v1::ScrapeRequest;
use xebec_node_rpc::v1::stats_client::StatsClient;

use crate::outbound::Outbound;
use crate::rest::Reply;
use crate::{ApiServer, ListOptions, RequestContext, Target};

const MAX_PAGE_BYTES: usize = 16 << 20;

/// Clients name no port, the usual one, or the one in the Node's status.
pub(super) fn is_kubelet_port(node: &Object, port: &str) -> bool {
    matches!(port, "" | "10250" | "0")
        || port.parse::<u16>().is_ok_and(|port| kubelet_endpoint::PORT.find(node) == Some(port.into()))
}

pub(super) async fn serve(
    server: &ApiServer,
    node: &str,
    verb: &str,
    path: &str,
    reply: Reply,
) -> Result<Response, ApiError> {
    match (verb, path.trim_end_matches('/')) {
        ("get", "/healthz") => server.outbound().node_client(node).await.map(|_| "ok".into_response()),
        ("get", "/pods") => {
            let pods = Target::collection(resource_table::stored_kind(xebec_model::pod::KIND), "");
            let options =
                ListOptions { field_selector: format!("spec.nodeName={node}"), ..ListOptions::default() };
            let items = server.list(&RequestContext::internal("proxy"), &pods, &options).await?.items;
            let items: Vec<_> = items.into_iter().map(Object::into_value).collect();
            Ok(reply.send(
                StatusCode::OK,
                &json!({"kind": "PodList", "apiVersion": "v1", "metadata": {}, "items": items}),
            ))
        }
        ("get", path) if path.starts_with("/metrics") => Ok(reply.bytes_response(
            StatusCode::OK,
            OPEN_METRICS,
            scrape(server.outbound(), node, path).await?.into(),
        )),
        ("get", path @ ("/stats/summary" | "/runningpods")) => Ok(reply.bytes_response(
            StatusCode::OK,
            "application/json",
            scrape(server.outbound(), node, path).await?.into(),
        )),
        _ => {
            let message = format!(
                "a node serves GET /healthz, /metrics, /stats/summary, /runningpods and /pods; for a server on the node, use nodes/{node}:PORT/proxy"
            );
            Err(ApiError::new(Reason::NotFound, message))
        }
    }
}

async fn scrape(outbound: &Outbound, node: &str, path: &str) -> Result<String, ApiError> {
    let mut agent =
        StatsClient::new(outbound.node_channel(node).await?).max_decoding_message_size(MAX_PAGE_BYTES);
    let page = agent.scrape(ScrapeRequest { path: path.to_owned() }).await;
    page.map(|page| page.into_inner().text).map_err(|status| {
        let reason =
            if status.code() == Code::NotFound { Reason::NotFound } else { Reason::ServiceUnavailable };
        ApiError::new(reason, format!("node {node:?}: {}", status.message()))
    })
}
