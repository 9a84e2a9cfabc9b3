//! Encodes responses as JSON, YAML or protobuf, and errors as a Kubernetes `Status` with its HTTP code.
//! JSON is indented for interactive clients.

use std::io;

use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use bytes::Bytes;
use futures::{FutureExt, StreamExt, stream};
use http::header::{CONTENT_ENCODING, CONTENT_TYPE, HeaderValue, RETRY_AFTER, USER_AGENT, VARY};
use http::{HeaderMap, HeaderName, StatusCode};
use serde::Serialize;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_json::Value;
use xebec_kinds::resource::Resource;
use xebec_model::{Status, status};
use xebec_schema::protobuf;
use xebec_schema::text_format::yaml;
use xebec_state::ObjectEntry;

use super::list_body::ListBody;
use super::negotiate::{self, MediaType};
use super::query::Query;
use super::{completion, compression};
use crate::Warnings;
use crate::open_requests::LazyAnswer;
use crate::store::stored_json::MAX_ADDED_BYTES;

/// The `Retry-After` of errors that do not specify one.
const RETRY_SECONDS: u64 = 1;
/// The maximum length of a warning in bytes. Longer warnings are truncated.
const MAX_WARNING_BYTES: usize = 512;

/// The maximum size of a list that is encoded at once, from a tree. A larger one is not indented.
const MAX_TREE_LIST_BYTES: usize = 1 << 20;

/// How to encode the response to a request.
#[derive(Clone, Copy, Debug, Default)]
pub struct Reply {
    media: MediaType,
    pretty: bool,
    gzip: bool,
}

impl Reply {
    /// The encoding that the request accepts, or JSON if none is supported.
    #[must_use]
    pub fn for_request(request: &Request) -> Self {
        let ranges = negotiate::ranges(request.headers());
        let media = ranges.first().map(|range| range.media).unwrap_or_default();
        let pretty = Query::from_uri(request.uri()).optional_flag("pretty");
        let pretty = pretty.unwrap_or_else(|| is_interactive(request.headers()));
        Self { media, pretty, gzip: compression::accepts_gzip(request.headers()) }
    }

    pub(super) fn is_protobuf(&self) -> bool {
        self.media == MediaType::Protobuf
    }

    /// Whether the response has the form in which objects are stored.
    pub(super) fn is_compact_json(&self) -> bool {
        self.media == MediaType::Json && !self.pretty
    }

    /// The same with another media type.
    pub(super) fn with_media_type(self, media: MediaType) -> Self {
        Self { media, ..self }
    }

    /// A response with this status code and value.
    pub fn send<T: Serialize>(&self, code: StatusCode, value: &T) -> Response {
        let (content_type, bytes) = match self.media {
            MediaType::Json => ("application/json", self.json(value)),
            MediaType::Protobuf => {
                let object = xebec_json::to_value(value).unwrap_or_default();
                match object.as_object().and_then(protobuf::encode) {
                    Some(bytes) => (protobuf::MEDIA_TYPE, bytes),
                    // Documents such as `/version` have no protobuf form.
                    None => ("application/json", self.json(value)),
                }
            }
            MediaType::Yaml => {
                let value = xebec_json::to_value(value).unwrap_or_default();
                ("application/yaml", yaml::to_string(&value).into_bytes())
            }
        };
        self.bytes_response(code, content_type, bytes)
    }

    /// The response with a stored object, as compact JSON.
    pub(super) fn send_stored(&self, row: &Resource, entry: &ObjectEntry) -> Response {
        let mut json = Vec::with_capacity(entry.value.len() + MAX_ADDED_BYTES + 1);
        completion::write_object(&mut json, row, entry);
        json.push(b'\n');
        self.bytes_response(StatusCode::OK, "application/json", json)
    }

    /// A JSON response with its own content type, such as a discovery document.
    pub(super) fn send_as<T: Serialize>(&self, content_type: &'static str, value: &T) -> Response {
        self.bytes_response(StatusCode::OK, content_type, self.json(value))
    }

    /// An error response with a `Status`.
    pub fn fail(&self, error: &ApiError) -> Response {
        let code =
            StatusCode::from_u16(error.reason.http_code()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let status = status(error);
        let mut response = self.send(code, &status);
        let given = status::details::RETRY_AFTER_SECONDS.json(&status).and_then(Value::as_u64);
        let is_retryable = matches!(error.reason, Reason::TooManyRequests | Reason::ServiceUnavailable);
        let seconds = given.or(is_retryable.then_some(RETRY_SECONDS));
        if let Some(seconds) = seconds.filter(|seconds| *seconds > 0) {
            response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(seconds));
        }
        response
    }

    pub(super) fn bytes_response(
        &self,
        code: StatusCode,
        content_type: &'static str,
        bytes: Vec<u8>,
    ) -> Response {
        let compressed_bytes = if self.gzip { compression::compressed(&bytes) } else { None };
        let is_compressed = compressed_bytes.is_some();
        build_response(code, content_type, Body::from(compressed_bytes.unwrap_or(bytes)), is_compressed)
    }

    /// The response with a list. A large one is sent while it is written.
    pub(super) fn send_list(&self, mut list: ListBody) -> Response {
        if self.is_protobuf() {
            list.omit_zero_values();
        }
        if !self.is_compact_json() && list.bytes() <= MAX_TREE_LIST_BYTES {
            return self.send(StatusCode::OK, &list.into_value());
        }
        let mut list = list.into_chunks(self.media);
        let content_type = list.content_type();
        let first = list.next().unwrap_or_default();
        if list.is_finished() {
            return self.bytes_response(StatusCode::OK, content_type, first.into());
        }
        let answer = LazyAnswer::Bounded { bytes: list.held_bytes() };
        let chunks = std::iter::once(first).chain(list).map(Ok);
        let body = if self.gzip {
            chunked_body(compression::compressed_chunks(chunks))
        } else {
            chunked_body(chunks)
        };
        let mut response = build_response(StatusCode::OK, content_type, body, self.gzip);
        response.extensions_mut().insert(answer);
        response
    }

    fn json<T: Serialize>(&self, value: &T) -> Vec<u8> {
        let written = if self.pretty { serde_json::to_vec_pretty(value) } else { serde_json::to_vec(value) };
        let mut bytes = written.expect("responses have only string keys");
        bytes.push(b'\n');
        bytes
    }
}

fn build_response(code: StatusCode, content_type: &'static str, body: Body, is_compressed: bool) -> Response {
    let mut response = Response::new(body);
    *response.status_mut() = code;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    if is_compressed {
        headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
        headers.insert(VARY, HeaderValue::from_static("Accept-Encoding"));
    }
    response
}

/// Other requests run between the chunks.
fn chunked_body(chunks: impl Iterator<Item = io::Result<Bytes>> + Send + 'static) -> Body {
    Body::from_stream(stream::iter(chunks).then(|chunk| tokio::task::yield_now().map(|()| chunk)))
}

/// The `Status` of an error. The metadata contains the `continue` token of an expired list.
pub(super) fn status(error: &ApiError) -> Status {
    let mut status = serde_json::from_slice::<Status>(&error.to_status_json()).unwrap_or_default();
    let details = status::DETAILS.json_mut(&mut status).and_then(Value::as_object_mut);
    #[allow(clippy::disallowed_methods, reason = "only the server's own errors have this detail")]
    let token = details.and_then(|details| details.remove("continue"));
    if let Some(token) = token {
        status::metadata::CONTINUE.set(&mut status, token);
    }
    status
}

/// Adds the `Warning` headers to a response.
pub(super) fn warn(response: &mut Response, warnings: &Warnings) {
    for text in warnings.take() {
        // As in Kubernetes, the header may contain UTF-8 but no control characters.
        let text: String = text.chars().filter(|c| !c.is_control()).collect();
        let end = text.floor_char_boundary(MAX_WARNING_BYTES);
        let text = text[..end].replace('\\', "\\\\").replace('"', "\\\"");
        if let Ok(value) = HeaderValue::from_bytes(format!("299 - \"{text}\"").as_bytes()) {
            response.headers_mut().append(HeaderName::from_static("warning"), value);
        }
    }
}

/// Whether the client is interactive, such as a browser or curl.
fn is_interactive(headers: &HeaderMap) -> bool {
    let agent = headers.get(USER_AGENT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    ["curl", "Wget", "Mozilla/5.0"].iter().any(|start| agent.starts_with(start))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_set_unless_the_error_disables_it() {
        let mut error = ApiError::new(Reason::TooManyRequests, "too much");
        let output = |error: &ApiError| Reply::default().fail(error).headers().get(RETRY_AFTER).cloned();
        assert_eq!(output(&error), Some(HeaderValue::from(1_u64)));
        error.details.insert("retryAfterSeconds", 0.into());
        assert_eq!(output(&error), None);
    }
}
