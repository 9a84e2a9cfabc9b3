//! What the API says about the history. REST and gRPC send the same JSON.

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use xebec_apimachinery::object::Object;
use xebec_state::{ChangeAuthor, Key};

use crate::diff::compare;
use crate::record::HistoryRecord;
use crate::secret_values::{NEW_VALUE, OLD_VALUE};

/// One page of changes, the newest first.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ChangeList {
    /// The changes.
    pub items: Vec<ObjectChange>,
    /// The value of `continue` that asks for the next page.
    #[serde(rename = "continue", skip_serializing_if = "Option::is_none")]
    pub next: Option<u64>,
    /// What the answer lacks.
    pub notes: Vec<String>,
}

/// Objects as they were.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct PastObjects {
    /// The objects, without a status.
    pub items: Vec<Box<RawValue>>,
    /// What the answer lacks.
    pub notes: Vec<String>,
}

/// The writes that take changes back, in their order.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct UndoPlan {
    /// The writes.
    pub steps: Vec<UndoStep>,
    /// What the plan does not take back.
    pub notes: Vec<String>,
    /// The writes that would run finished Jobs and pods again. They are no part of the plan.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub finished: Vec<FinishedWork>,
}

/// A Job or a pod that a plan leaves out.
#[derive(Debug, Serialize, Deserialize)]
pub struct FinishedWork {
    /// The plan's note about it.
    pub note: String,
    /// The write that runs it again.
    pub step: UndoStep,
}

impl UndoPlan {
    /// Makes the finished Jobs and pods the last steps.
    pub fn run_finished(&mut self) {
        let explained = BTreeSet::from_iter(self.finished.iter().map(|work| &work.note));
        self.notes.retain(|note| !explained.contains(note));
        self.steps.extend(self.finished.drain(..).map(|work| work.step));
    }

    /// A sentence that counts the steps with a security warning, if there are any among several.
    #[must_use]
    pub fn security_summary(&self) -> Option<String> {
        let marked = self.steps.iter().filter(|step| step.security_warning.is_some()).count();
        let all = self.steps.len();
        (marked > 0 && all > 1).then(|| format!("{marked} of {all} steps may loosen a protection: to leave them out, undo single kinds or objects"))
    }
}

/// What a write does to its object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum WriteAction {
    /// It makes the object.
    Create,
    /// It changes the object.
    Update,
    /// It begins or completes the deletion.
    Delete,
}

impl WriteAction {
    /// The verb for a plan, such as "create".
    #[must_use]
    pub fn verb(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Update => "change",
            Self::Delete => "delete",
        }
    }

    /// The verb for a report, such as "created".
    #[must_use]
    pub fn past_verb(self) -> &'static str {
        match self {
            Self::Create => "created",
            Self::Update => "changed",
            Self::Delete => "deleted",
        }
    }
}

/// Names an object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ObjectName {
    /// The API group.
    pub group: String,
    /// The plural.
    pub resource: String,
    /// The kind.
    pub kind: String,
    /// Empty for an object of the whole cluster.
    pub namespace: String,
    /// The name.
    pub name: String,
}

impl ObjectName {
    pub(crate) fn new(key: &Key, kind: &str) -> Self {
        let (group, resource) = key.resource.split_once('/').unwrap_or(("", &key.resource));
        Self {
            group: group.to_owned(),
            resource: resource.to_owned(),
            kind: kind.to_owned(),
            namespace: key.namespace.to_string(),
            name: key.name.to_string(),
        }
    }
}

/// A field that differs. Long values are cut to the place of the difference.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FieldChange {
    /// Such as `spec.containers[web].image`.
    pub path: String,
    /// `None` if the field is new.
    pub before: Option<String>,
    /// `None` if the field is gone.
    pub after: Option<String>,
}

/// A short diff.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ObjectDiff {
    /// The first fields that differ.
    pub fields: Vec<FieldChange>,
    /// The number of the others.
    pub more_fields: usize,
}

impl ObjectDiff {
    /// Leaves only the names of the fields, as for a Secret.
    pub fn hide_values(&mut self) {
        for field in &mut self.fields {
            field.before = field.before.take().map(|_| OLD_VALUE.to_owned());
            field.after = field.after.take().map(|_| NEW_VALUE.to_owned());
        }
    }
}

/// One change of an object.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ObjectChange {
    /// The revision that it gave the store.
    pub revision: u64,
    /// When a master took the request.
    pub time: Timestamp,
    /// Whose rights the request had.
    pub user: String,
    /// Who sent it, if that is somebody else.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub impersonator: String,
    /// The program that sent it, from the `User-Agent` header. Nothing verifies it.
    pub client: String,
    /// What happened.
    pub action: WriteAction,
    /// The object that changed.
    pub target: ObjectName,
    /// The fields that an update changed. Empty for other actions.
    pub diff: ObjectDiff,
}

impl From<HistoryRecord> for ObjectChange {
    fn from(record: HistoryRecord) -> Self {
        let key = record.key();
        let time = record.time();
        let [before, after] =
            [record.before, record.after].map(|json| json.as_deref().map(Object::from_json_lossy));
        let target = ObjectName::new(&key, after.as_ref().or(before.as_ref()).map_or("", Object::kind));
        let (action, diff) = match (before, after) {
            (Some(before), Some(after)) => (WriteAction::Update, compare(before, after)),
            (None, _) => (WriteAction::Create, ObjectDiff::default()),
            (_, None) => (WriteAction::Delete, ObjectDiff::default()),
        };
        let ChangeAuthor { user, impersonator, client, .. } = record.author;
        Self { revision: record.revision, time, user, impersonator, client, action, target, diff }
    }
}

/// One ordinary write.
#[derive(Debug, Serialize, Deserialize)]
pub struct UndoStep {
    /// Its verb.
    pub action: WriteAction,
    /// Its object.
    pub target: ObjectName,
    /// The body. For an update or a deletion, its `uid` and `resourceVersion` are the precondition.
    pub object: Box<RawValue>,
    /// What an update changes.
    pub diff: ObjectDiff,
    /// What the write does not bring back, or does besides.
    pub warnings: Vec<String>,
    /// How the write may allow more than is allowed now, such as by lifting a quota.
    #[serde(rename = "securityWarning", skip_serializing_if = "Option::is_none")]
    pub security_warning: Option<String>,
    /// The claims that earlier steps must have created. Otherwise this write leads to empty ones.
    #[serde(rename = "neededClaims", default, skip_serializing_if = "Vec::is_empty")]
    pub needed_claims: Vec<String>,
}

/// Serializes an object for an answer. As text, it takes far less memory than as a tree.
#[must_use]
pub fn embed(object: &Object) -> Box<RawValue> {
    serde_json::value::to_raw_value(object.as_map()).expect("a map of JSON values always serializes")
}
