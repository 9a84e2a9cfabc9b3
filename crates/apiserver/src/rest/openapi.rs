//! `/openapi/v3`: an index of documents with their hashes, and the documents.
//!
//! A client may cache a document that it requests by its current hash. A request with an old hash
//! is redirected.

mod documents;
mod v2;

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Path, Request};
use axum::response::Response;
use axum::routing::get;
use http::header::{
    CACHE_CONTROL, CONTENT_ENCODING, CONTENT_TYPE, ETAG, HeaderName, HeaderValue, IF_NONE_MATCH, LOCATION,
    VARY,
};
use http::{HeaderMap, StatusCode};
use serde_json::{Map, Value, json};
use xebec_api::error::{ApiError, Reason};

use self::documents::Document;
use super::{Query, Reply, RestApi, compression, no_such_resource};

pub(super) fn routes() -> Router<Arc<RestApi>> {
    Router::new()
        .route("/openapi/v2", get(v2::document))
        .route("/openapi/v3", get(index))
        .route("/openapi/v3/", get(index))
        .route("/openapi/v3/{*path}", get(document))
}

async fn index(request: Request) -> Response {
    let reply = Reply::for_request(&request);
    if let Err(error) = generate_documents().await {
        return reply.fail(&error);
    }
    let paths: Map<String, Value> = documents::all()
        .iter()
        .map(|(path, document)| (path.clone(), json!({"serverRelativeURL": address(path, document)})))
        .collect();
    reply.send(StatusCode::OK, &json!({"paths": paths}))
}

async fn document(Path(path): Path<String>, request: Request) -> Response {
    let reply = Reply::for_request(&request);
    if let Err(error) = generate_documents().await {
        return reply.fail(&error);
    }
    match documents::all().get(path.trim_end_matches('/')) {
        Some(document) => send(&path, document, &request),
        None => reply.fail(&no_such_resource()),
    }
}

/// Generates the documents in a blocking task, so that other requests are not delayed.
async fn generate_documents() -> Result<(), ApiError> {
    let created = tokio::task::spawn_blocking(|| documents::all().len()).await;
    created.map(|_| ()).map_err(|error| ApiError::new(Reason::InternalError, format!("OpenAPI: {error}")))
}

fn address(path: &str, document: &Document) -> String {
    format!("/openapi/v3/{path}?hash={}", document.hash)
}

fn send(path: &str, document: &Document, request: &Request) -> Response {
    let requested = Query::from_uri(request.uri()).get("hash").to_owned();
    if !requested.is_empty() && requested != document.hash {
        return build_response(
            StatusCode::MOVED_PERMANENTLY,
            Body::empty(),
            &[(LOCATION, &address(path, document))],
        );
    }
    let tag = format!("\"{}\"", document.hash);
    let caching =
        if requested.is_empty() { "no-cache, private" } else { "public, immutable, max-age=31536000" };
    let mut headers = vec![(ETAG, tag.as_str()), (CACHE_CONTROL, caching), (VARY, "Accept-Encoding")];
    let request_headers = request.headers();
    if has_tag(request_headers, &tag) {
        return build_response(StatusCode::NOT_MODIFIED, Body::empty(), &headers);
    }
    headers.push((CONTENT_TYPE, "application/json"));
    if compression::accepts_gzip(request_headers) {
        headers.push((CONTENT_ENCODING, "gzip"));
        return build_response(StatusCode::OK, document.gzip().into(), &headers);
    }
    build_response(StatusCode::OK, document.plain().into(), &headers)
}

/// Whether the client already has this response in its cache.
fn has_tag(headers: &HeaderMap, tag: &str) -> bool {
    headers.get_all(IF_NONE_MATCH).iter().any(|value| value.to_str().is_ok_and(|tags| tags.contains(tag)))
}

fn build_response(code: StatusCode, body: Body, headers: &[(HeaderName, &str)]) -> Response {
    let mut response = Response::new(body);
    *response.status_mut() = code;
    for (name, value) in headers {
        if let Ok(value) = HeaderValue::from_str(value) {
            response.headers_mut().insert(name.clone(), value);
        }
    }
    response
}
