//! The Kubernetes REST API: a codec over the same verbs as `grpc/`.
//!
//! ```text
//!  request ─► caller (authenticate, authorize the path) ─► parse the resource path ─► resources
//!                          │                                                  │
//!                          ├─► discovery, health, version                     ├─► a verb of ApiServer
//!                          ├─► metrics                                        │
//!                          └─► openapi                                        └─► streams (log, exec, …), proxy
//!                                   response: reply (JSON, YAML) ◄─ represent (Table, metadata only)
//! ```
//!
//! This module decides nothing: the verbs authorize requests and decide what a write does.

mod aggregated_api;
mod body;
mod cache_expiry;
mod caller;
mod cell_type;
mod completion;
mod compression;
mod discovery;
mod forward;
mod health;
mod history;
mod issuer_discovery;
mod list_body;
mod metrics;
mod negotiate;
mod openapi;
mod options;
mod path;
mod proxy;
mod query;
mod reply;
mod represent;
mod request_info;
mod resources;
mod scrape;
mod streams;
mod table_response;
mod version;
mod watch;
mod websocket_token;

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::middleware::from_fn_with_state;
use axum::response::Response;
use axum::routing::{any, get};
use xebec_apimachinery::error::{ApiError, Reason};

pub use query::Query;
pub use reply::Reply;
#[cfg(feature = "fuzz")]
pub use streams::check_spdy;

use crate::ApiServer;

/// The state that the handlers share.
pub(crate) struct RestApi {
    pub(crate) server: Arc<ApiServer>,
    proxy_pools: proxy::ProxyPools,
    completions: Arc<completion::CompletionCache>,
    openapi: Arc<tokio::sync::Mutex<openapi::DocumentCache>>,
}

/// The REST API of a server. As for gRPC, requests must have the client certificate of their connection
/// in their extensions.
pub fn router(server: Arc<ApiServer>) -> Router {
    let api = Arc::new(RestApi {
        server,
        proxy_pools: proxy::ProxyPools::default(),
        completions: Arc::default(),
        openapi: Arc::default(),
    });
    tokio::spawn(cache_expiry::run(Arc::downgrade(&api)));
    Router::new()
        .route("/version", get(version::serve))
        .route("/version/", get(version::serve))
        .route("/metrics", get(scrape::serve))
        .merge(health::routes())
        .merge(issuer_discovery::routes())
        .merge(discovery::routes())
        .merge(openapi::routes())
        .merge(metrics::routes())
        .merge(history::routes())
        .route("/api/{version}/{*rest}", any(resources::handle))
        .route("/apis/{group}/{version}/{*rest}", any(resources::handle))
        .fallback(not_found)
        .method_not_allowed_fallback(not_allowed)
        .layer(from_fn_with_state(api.clone(), caller::admit))
        .with_state(api)
}

async fn not_found(request: Request) -> Response {
    Reply::for_request(&request).fail(&no_such_resource())
}

async fn not_allowed(request: Request) -> Response {
    let message = format!("{} is not supported on {}", request.method(), request.uri().path());
    Reply::for_request(&request).fail(&ApiError::new(Reason::MethodNotAllowed, message))
}

/// The error for an unknown path, as in Kubernetes.
pub(crate) fn no_such_resource() -> ApiError {
    ApiError::new(Reason::NotFound, "the server could not find the requested resource")
}
