//! One operation of a history: the request, its result, and their times.

use serde::Serialize;
use xebec_apimachinery::error::Reason;
use xebec_json::{Value, json};

use super::master_connection::RequestError;
use super::object_request::{ObjectRequest, Verb, config_map_with, data_with_value};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum OperationKind {
    Get,
    /// A dry-run patch of another key. Its response shows the current value.
    DryRun,
    Create,
    /// An update that is conditional on a revision.
    Put,
    Patch,
    Delete,
}

/// The request for one ConfigMap.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct OperationCall {
    pub(crate) name: String,
    #[serde(rename = "verb")]
    pub(crate) action: OperationKind,
    /// The value to write, or 0 if there is none.
    pub(crate) value: u64,
    /// The revision that a put requires, or 0 for other operations.
    pub(crate) at_revision: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "outcome", rename_all = "kebab-case")]
pub(crate) enum OperationResult {
    Done(ObjectVersion),
    /// There is no such object.
    Missing,
    /// The object already exists.
    Exists,
    /// The object has another revision.
    Conflict,
    Unknown,
}

/// The value and revision in a response. Both are 0 for a delete over REST, which returns no object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct ObjectVersion {
    pub(crate) value: u64,
    pub(crate) revision: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Operation {
    pub(crate) client: usize,
    #[serde(rename = "request")]
    pub(crate) call: OperationCall,
    pub(crate) answer: OperationResult,
    /// Measured from the start of the round.
    pub(crate) call_ns: u64,
    pub(crate) return_ns: u64,
}

impl OperationCall {
    pub(crate) fn request(&self) -> ObjectRequest {
        let request = |verb, body| ObjectRequest::config_map(verb, &self.name, body);
        match self.action {
            OperationKind::Get => request(Verb::Get, Value::Null),
            OperationKind::DryRun => request(Verb::Patch, json!({"data": {"other": "x"}})).into_dry_run(),
            OperationKind::Create => request(Verb::Create, config_map_with(&self.name, self.value)),
            OperationKind::Put => {
                let mut object = config_map_with(&self.name, self.value);
                object["metadata"]["resourceVersion"] = self.at_revision.to_string().into();
                request(Verb::Put, object)
            }
            OperationKind::Patch => request(Verb::Patch, json!({"data": data_with_value(self.value)})),
            OperationKind::Delete => request(Verb::Delete, Value::Null),
        }
    }
}

impl OperationResult {
    /// Returns `None` if the request was not executed and never will be.
    ///
    /// # Panics
    /// On an API error that these operations should never cause.
    pub(crate) fn read(answer: Result<Value, RequestError>) -> Option<Self> {
        Some(match answer {
            Ok(object) => Self::Done(ObjectVersion::read(&object).unwrap_or_default()),
            Err(RequestError::NotExecuted(_)) => return None,
            Err(RequestError::Unknown(_)) => Self::Unknown,
            Err(RequestError::Refused(error)) => match error.reason {
                Reason::NotFound => Self::Missing,
                Reason::AlreadyExists => Self::Exists,
                Reason::Conflict => Self::Conflict,
                _ => panic!("{error:?}"),
            },
        })
    }
}

impl ObjectVersion {
    /// Returns `None` unless the object is a ConfigMap with a value.
    pub(crate) fn read(object: &Value) -> Option<Self> {
        let number = |text: &Value| text.as_str()?.parse().ok();
        let value = number(&object["data"]["value"])?;
        Some(Self { value, revision: number(&object["metadata"]["resourceVersion"])? })
    }
}
