//! Kubernetes' protobuf format, which typed clients use: the bytes `k8s\0`, then a `runtime.Unknown` with
//! the kind and the object.
//!
//! The schema table drives both directions, between protobuf and the JSON of the same object. No kind has
//! code of its own.
//!
//! Errors name the path of the invalid field. Unknown fields are skipped, since newer clients send them.

mod encoder;
mod message;
mod scalars;
#[cfg(test)]
mod tests;
mod wire;
mod writer;

use xebec_json::Map;

pub use self::encoder::{ListEncoder, encode, watch_frame};
use self::wire::{FieldReader, Payload};
pub(crate) use self::writer::MessageWriter;
use crate::schema_table::{self, DELETE_OPTIONS, TypeSchema};
use crate::text_format::budget::{BudgetExceeded, ByteBudget};

/// The media type of a body.
pub const MEDIA_TYPE: &str = "application/vnd.kubernetes.protobuf";
/// The media type of a watch.
pub const WATCH_MEDIA_TYPE: &str = "application/vnd.kubernetes.protobuf;stream=watch";

/// The first bytes of every such body.
pub const MAGIC: &[u8] = b"k8s\0";

/// The maximum nesting depth of messages. No realistic schema of a custom resource reaches it.
const MAX_DEPTH: usize = 96;

/// An error in a protobuf body.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}{message}", prefix(.path))]
pub struct ProtobufError {
    /// The path of the field, such as `spec.template.spec.containers`; empty for the whole body.
    pub path: String,
    /// What is wrong.
    pub message: String,
}

impl ProtobufError {
    fn new(message: impl Into<String>) -> Self {
        Self { path: String::new(), message: message.into() }
    }

    fn with_parent(mut self, field: &str) -> Self {
        let dot = if self.path.is_empty() { "" } else { "." };
        self.path = format!("{field}{dot}{}", self.path);
        self
    }
}

impl From<BudgetExceeded> for ProtobufError {
    fn from(error: BudgetExceeded) -> Self {
        Self::new(error.to_string())
    }
}

fn prefix(path: &str) -> String {
    if path.is_empty() { String::new() } else { format!("{path}: ") }
}

/// Decodes the object in a body to JSON.
///
/// # Errors
/// The body is invalid or of an unknown kind.
pub fn decode(body: &[u8]) -> Result<Map, ProtobufError> {
    decode_within(body, usize::MAX)
}

/// Like [`decode`], with as much memory as a JSON document of `max_bytes` may take.
///
/// # Errors
/// The body is invalid, too large or of an unknown kind.
pub fn decode_within(body: &[u8], max_bytes: usize) -> Result<Map, ProtobufError> {
    let unknown = body.strip_prefix(MAGIC).ok_or_else(|| ProtobufError::new("does not begin with k8s\\0"))?;
    let RuntimeUnknown { api_version, kind, raw } = RuntimeUnknown::read(unknown)?;
    let schema = message_type(api_version, kind).ok_or_else(|| {
        ProtobufError::new(format!("no kind {kind:?} is registered for version {api_version:?}"))
    })?;
    let mut object = message::decode(schema, raw, ByteBudget::for_tree(max_bytes))?;
    object.insert("apiVersion", api_version.into());
    object.insert("kind", kind.into());
    Ok(object)
}

fn message_type(api_version: &str, kind: &str) -> Option<&'static TypeSchema> {
    match kind {
        "DeleteOptions" => schema_table::get(DELETE_OPTIONS),
        _ => schema_table::for_kind(api_version, kind),
    }
}

/// A `runtime.Unknown`.
#[derive(Default)]
struct RuntimeUnknown<'b> {
    api_version: &'b str,
    kind: &'b str,
    raw: &'b [u8],
}

impl<'b> RuntimeUnknown<'b> {
    fn read(bytes: &'b [u8]) -> Result<Self, ProtobufError> {
        let mut envelope = Self::default();
        for field in FieldReader::new(bytes) {
            match field? {
                (1, Payload::Bytes(kind)) => {
                    for field in FieldReader::new(kind) {
                        match field? {
                            (1, payload) => envelope.api_version = payload.text()?,
                            (2, payload) => envelope.kind = payload.text()?,
                            _ => {}
                        }
                    }
                }
                (2, Payload::Bytes(raw)) => envelope.raw = raw,
                (3, payload) if !payload.text()?.is_empty() => {
                    return Err(ProtobufError::new("contentEncoding is not supported"));
                }
                _ => {}
            }
        }
        Ok(envelope)
    }
}
