//! Reads request bodies, limited in size and time, and decodes them by content type. A body without
//! a content type is JSON.

use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use bytes::Bytes;
use http::HeaderMap;
use http::header::CONTENT_TYPE;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_apimachinery::object::Object;
use xebec_files::text_file;
use xebec_json::Value;
use xebec_kinds::resource::Resource;
use xebec_schema::protobuf;
use xebec_schema::schema_table;
use xebec_schema::text_format::yaml::YamlError;
use xebec_schema::text_format::{ParsedValue, json, yaml};

use crate::pipeline::received_body::LARGE_BYTES;
/// The maximum time for receiving a body.
const RECEIVE_TIMEOUT: Duration = Duration::from_secs(30);

/// The encodings of a body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Encoding {
    Json,
    Yaml,
    /// The encoding of Kubernetes' typed clients.
    Protobuf,
}

/// A body before decoding.
#[derive(Debug)]
pub(super) struct RawBody {
    bytes: Bytes,
    media_type: String,
    /// The limit of the body, which also bounds what it decodes to.
    max_bytes: usize,
}

/// Receives the body of a request. This may take most of the request's time, so that the sender still
/// gets an error that blames the body. There is an absolute limit too, because receiving holds a slot
/// of the user.
///
/// # Errors
/// `RequestEntityTooLarge`, `Timeout` for a slow body, `BadRequest` for an incomplete one.
pub(super) async fn receive(
    request: Request<Body>,
    max_bytes: usize,
    within: Duration,
) -> Result<RawBody, ApiError> {
    let media_type = media_type(request.headers());
    let body = Limited::new(request.into_body(), max_bytes);
    let read = tokio::time::timeout(RECEIVE_TIMEOUT.min(within / 10 * 9), body.collect()).await;
    let read = read.map_err(|_| ApiError::new(Reason::Timeout, "timed out reading the request body"))?;
    match read {
        Ok(read) => Ok(RawBody { bytes: read.to_bytes(), media_type, max_bytes }),
        Err(error) if error.is::<LengthLimitError>() => {
            let message = format!("Request entity too large: limit is {max_bytes}");
            Err(ApiError::new(Reason::RequestEntityTooLarge, message))
        }
        Err(error) => Err(bad_request(format!("cannot read the request body: {error}"))),
    }
}

impl RawBody {
    /// The content type without parameters, in lower case.
    pub(super) fn media_type(&self) -> &str {
        &self.media_type
    }

    /// Whether the body is empty.
    pub(super) fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Whether decoding can take much time or memory: the body is long, or may be YAML with aliases.
    pub(super) fn is_large(&self) -> bool {
        self.bytes.len() > LARGE_BYTES
            || (self.media_type.ends_with("yaml") && self.bytes.contains(&b'&') && self.bytes.contains(&b'*'))
    }

    /// The object in the body and its duplicate fields. An object without a kind has the kind of `row`.
    ///
    /// # Errors
    /// `UnsupportedMediaType`, or `BadRequest` if it cannot be decoded.
    pub(super) fn object(&self, row: Option<&Resource>) -> Result<(Object, Vec<String>), ApiError> {
        let parsed = self.parse(self.encoding()?, row)?;
        Ok((into_object(parsed.value)?, parsed.duplicates))
    }

    /// The configuration of a server-side apply and its duplicate fields.
    ///
    /// # Errors
    /// `BadRequest`; with `is_strict` also for a duplicate key in YAML, as Kubernetes words it.
    pub(super) fn configuration(&self, is_strict: bool) -> Result<(Object, Vec<String>), ApiError> {
        // Most clients send JSON, which has a faster parser and escapes that YAML 1.1 lacks.
        let parsed = self.parse(Encoding::Json, None).or_else(|_| self.parse(Encoding::Yaml, None))?;
        if let Some((line, key)) = parsed.first_duplicate
            && is_strict
        {
            let message = format!("error strict decoding patch: line {line}: key {key:?} already set in map");
            return Err(bad_request(message));
        }
        Ok((into_object(parsed.value)?, parsed.duplicates))
    }

    /// The JSON in the body and its duplicate fields. Ignores the content type, which for a patch names
    /// the patch type.
    ///
    /// # Errors
    /// `BadRequest`.
    pub(super) fn json(&self) -> Result<(Value, Vec<String>), ApiError> {
        self.parse(Encoding::Json, None).map(|parsed| (parsed.value, parsed.duplicates))
    }

    fn parse(&self, encoding: Encoding, row: Option<&Resource>) -> Result<ParsedValue, ApiError> {
        if self.bytes.is_empty() {
            return Ok(ParsedValue::default());
        }
        match encoding {
            Encoding::Json => json::parse_within(&self.bytes, self.max_bytes)
                .map_err(|error| bad_request(format!("the request body is not valid JSON: {error}"))),
            Encoding::Yaml => {
                let text = text_file::decode(self.bytes.to_vec())
                    .map_err(|error| bad_request(format!("the request body is not valid YAML: {error}")))?;
                let object_type = row.and_then(|row| schema_table::for_kind(&row.api_version(), row.kind()));
                yaml::parse(&text, object_type, self.max_bytes).map_err(|error| yaml_error(&error))
            }
            Encoding::Protobuf => protobuf::decode_within(&self.bytes, self.max_bytes)
                .map(|map| ParsedValue { value: Value::Object(map), ..ParsedValue::default() })
                .map_err(|error| bad_request(format!("the request body is not valid protobuf: {error}"))),
        }
    }

    fn encoding(&self) -> Result<Encoding, ApiError> {
        match self.media_type.as_str() {
            "" | "application/json" | "text/json" => Ok(Encoding::Json),
            "application/yaml" | "application/x-yaml" | "text/yaml" => Ok(Encoding::Yaml),
            "application/vnd.kubernetes.protobuf" => Ok(Encoding::Protobuf),
            // The default content type of curl.
            "application/x-www-form-urlencoded" => Ok(Encoding::Json),
            other => Err(unsupported(
                other,
                "application/json, application/yaml, application/vnd.kubernetes.protobuf",
            )),
        }
    }
}

/// The error 415, with the supported content types.
pub(super) fn unsupported(media_type: &str, accepted: &str) -> ApiError {
    let message = format!(
        "the body of the request was in an unknown format ({media_type}) - accepted media types include: {accepted}"
    );
    ApiError::new(Reason::UnsupportedMediaType, message)
}

/// The content type of a request without parameters, in lower case.
pub(super) fn media_type(headers: &HeaderMap) -> String {
    let value = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    value.split(';').next().unwrap_or_default().trim().to_ascii_lowercase()
}

fn into_object(value: Value) -> Result<Object, ApiError> {
    match value {
        Value::Object(map) => Ok(Object::from_map(map)),
        Value::Null => Err(bad_request("the request has no body: send the object")),
        _ => Err(bad_request("the request body is not an object")),
    }
}

fn yaml_error(error: &YamlError) -> ApiError {
    if error.is_too_large {
        let message =
            "Request entity too large: the YAML expands too far: use fewer aliases, or split the object";
        return ApiError::new(Reason::RequestEntityTooLarge, message);
    }
    bad_request(format!("the request body is not valid YAML: {error}"))
}
