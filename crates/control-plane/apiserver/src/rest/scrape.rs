//! `/metrics`, for Prometheus. Like every path that is no resource, it is authorized by its URL.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::Response;
use http::StatusCode;
use xebec_metrics::OPEN_METRICS;

use super::{Reply, RestApi};
use crate::prometheus_metrics::ScrapeFormat;

const PROTOBUF: &str =
    "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited";

pub(super) async fn serve(State(api): State<Arc<RestApi>>, request: Request) -> Response {
    // Scrapers name their preference first.
    let (format, media_type) = match request.headers().get(http::header::ACCEPT) {
        Some(accepted) if accepted.as_bytes().starts_with(b"application/vnd.google.protobuf") => {
            (ScrapeFormat::Protobuf, PROTOBUF)
        }
        _ => (ScrapeFormat::Text, OPEN_METRICS),
    };
    Reply::for_request(&request).bytes_response(StatusCode::OK, media_type, api.server.encode_metrics(format))
}
