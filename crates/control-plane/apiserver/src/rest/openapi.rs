//! `/openapi/v2`, one document, and `/openapi/v3`, an index and a document for each group and version.
//!
//! A client may cache a document that it requests by its current hash. A request with an old hash
//! is redirected. The documents of aggregated APIs come from their servers, and have no hash.

mod documents;

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Path, Request, State};
use axum::response::Response;
use axum::routing::get;
use http::header::{
    ACCEPT, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_TYPE, ETAG, HeaderName, HeaderValue, IF_NONE_MATCH,
    LOCATION, VARY,
};
use http::{HeaderMap, StatusCode};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_json::{Map, json};
use xebec_kinds::registry::KindRegistry;

pub(super) use self::documents::DocumentCache;
use self::documents::{Document, DocumentFormat};
use super::{Query, Reply, RestApi, compression, no_such_resource};

/// As in Kubernetes. Clients request `…v2@v1.0+protobuf`, which is not a valid media type.
const V2_PROTOBUF: &str = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf";

pub(super) fn routes() -> Router<Arc<RestApi>> {
    Router::new()
        .route("/openapi/v2", get(v2_document))
        .route("/openapi/v3", get(index))
        .route("/openapi/v3/", get(index))
        .route("/openapi/v3/{*path}", get(document))
}

async fn v2_document(State(api): State<Arc<RestApi>>, request: Request) -> Response {
    let is_protobuf = |value: &HeaderValue| value.to_str().is_ok_and(|value| value.contains("proto-openapi"));
    let (format, media_type) = if request.headers().get_all(ACCEPT).iter().any(is_protobuf) {
        (DocumentFormat::V2Protobuf, V2_PROTOBUF)
    } else {
        (DocumentFormat::V2Json, "application/json")
    };
    let remote: Vec<_> = api.server.aggregator().remote_openapi_documents().await.into_values().collect();
    match with_documents(&api, move |cache, kinds| cache.v2(kinds, &remote, format)).await {
        Ok(document) => send(&document, media_type, &request),
        Err(error) => Reply::for_request(&request).fail(&error),
    }
}

async fn index(State(api): State<Arc<RestApi>>, request: Request) -> Response {
    let reply = Reply::for_request(&request);
    let paths = with_documents(&api, |cache, kinds| -> Map {
        let link = |(path, hash): (&str, &str)| {
            (path.to_owned(), json!({"serverRelativeURL": format!("/openapi/v3/{path}?hash={hash}")}))
        };
        cache.v3_hashes(kinds).map(link).collect()
    });
    match paths.await {
        Ok(mut paths) => {
            for path in api.server.aggregator().remote_openapi_documents().await.into_keys() {
                let link = json!({"serverRelativeURL": format!("/openapi/v3/{path}")});
                paths.insert(path, link);
            }
            reply.send(StatusCode::OK, &json!({"paths": paths}))
        }
        Err(error) => reply.fail(&error),
    }
}

async fn document(State(api): State<Arc<RestApi>>, Path(path): Path<String>, request: Request) -> Response {
    if let Some(remote) = api.server.aggregator().remote_api(&format!("/{path}"))
        && remote.path() == path.trim_end_matches('/')
        && let Some(document) = remote.openapi(api.server.outbound()).await
    {
        let headers = [(CONTENT_TYPE, "application/json"), (CACHE_CONTROL, "no-cache, private")];
        return build_response(StatusCode::OK, document.json.into(), &headers);
    }
    let find =
        |path: String| with_documents(&api, move |cache, kinds| cache.v3(kinds, path.trim_end_matches('/')));
    let found = async {
        if let Some(document) = find(path.clone()).await? {
            return Ok(document);
        }
        // The group's definition may be newer than this master's state.
        api.server.store().barrier().await?;
        find(path).await?.ok_or_else(no_such_resource)
    };
    match found.await {
        Ok(document) => send(&document, "application/json", &request),
        Err(error) => Reply::for_request(&request).fail(&error),
    }
}

/// Reads the cache in a blocking task, one at a time, so that generating documents delays no other requests.
async fn with_documents<T: Send + 'static>(
    api: &RestApi,
    read: impl FnOnce(&mut DocumentCache, &KindRegistry) -> T + Send + 'static,
) -> Result<T, ApiError> {
    let mut cache = api.openapi.clone().lock_owned().await;
    let kinds = api.server.kinds(&api.server.state());
    let result = tokio::task::spawn_blocking(move || read(&mut cache, &kinds)).await;
    result.map_err(|error| ApiError::new(Reason::InternalError, format!("OpenAPI: {error}")))
}

fn send(document: &Document, media_type: &str, request: &Request) -> Response {
    let requested = Query::from_uri(request.uri()).get("hash").to_owned();
    if !requested.is_empty() && requested != document.hash {
        let current = format!("{}?hash={}", request.uri().path(), document.hash);
        return build_response(StatusCode::MOVED_PERMANENTLY, Body::empty(), &[(LOCATION, &current)]);
    }
    let tag = format!("\"{}\"", document.hash);
    let caching =
        if requested.is_empty() { "no-cache, private" } else { "public, immutable, max-age=31536000" };
    let mut headers = vec![(ETAG, tag.as_str()), (CACHE_CONTROL, caching), (VARY, "Accept, Accept-Encoding")];
    let request_headers = request.headers();
    if has_tag(request_headers, &tag) {
        return build_response(StatusCode::NOT_MODIFIED, Body::empty(), &headers);
    }
    headers.push((CONTENT_TYPE, media_type));
    if compression::accepts_gzip(request_headers) {
        headers.push((CONTENT_ENCODING, "gzip"));
        return build_response(StatusCode::OK, document.gzip.clone().into(), &headers);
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
