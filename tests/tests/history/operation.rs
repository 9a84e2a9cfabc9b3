//! One operation of a history: what a client asked for, when, and what became of it.

use serde::Serialize;
use serde_json::{Value, json};
use xebec_api::error::Reason;

use crate::master_connection::RequestError;
use crate::object_request::{ObjectRequest, Verb, config_map_with, data_with_value};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum OperationKind {
    Get,
    /// A patch of something else, tried out only: its answer shows the value.
    DryRun,
    Create,
    /// Of one revision only.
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
    /// What it writes; 0 where it writes none.
    pub(crate) value: u64,
    /// What a put is bound to; 0 for everything else.
    pub(crate) at_revision: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "outcome", rename_all = "kebab-case")]
pub(crate) enum OperationResult {
    Done(ObjectVersion),
    /// There is no such object.
    Missing,
    /// There is one already.
    Exists,
    /// The object has another revision.
    Conflict,
    Unknown,
}

/// What an answer shows of the object. Over REST a delete shows nothing: zeros.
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
    /// Since the history began.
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
    /// `None` when the request was not done, and never will be.
    ///
    /// # Panics
    /// On a refusal that no operation of a history earns.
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
    /// `None` when this is no ConfigMap with a value.
    pub(crate) fn read(object: &Value) -> Option<Self> {
        let number = |text: &Value| text.as_str()?.parse().ok();
        let value = number(&object["data"]["value"])?;
        Some(Self { value, revision: number(&object["metadata"]["resourceVersion"])? })
    }
}
