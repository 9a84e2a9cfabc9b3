//! `/metrics`, for Prometheus. Like every path that is no resource, it is authorized by its URL.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::Response;
use http::StatusCode;
use xebec_metrics::OPEN_METRICS;

use super::{Reply, RestApi};

pub(super) async fn serve(State(api): State<Arc<RestApi>>, request: Request) -> Response {
    Reply::for_request(&request).bytes_response(
        StatusCode::OK,
        OPEN_METRICS,
        api.server.scrape_metrics().into(),
    )
}
