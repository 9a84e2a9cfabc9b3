//! The options of each verb, and the responses that are more than an object.

pub(crate) mod context;
pub(crate) mod option_parsing;
pub(crate) mod target;

use std::time::Duration;

use bytes::Bytes;
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_state::ObjectEntry;

use crate::store::codec;

/// The verbs, as in RBAC rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Verb {
    /// Reads an object.
    Get,
    /// Reads a collection.
    List,
    /// Watches a collection.
    Watch,
    /// Creates an object.
    Create,
    /// Replaces an object.
    Update,
    /// Patches an object.
    Patch,
    /// Deletes an object.
    Delete,
    /// Deletes a collection.
    DeleteCollection,
}

impl Verb {
    /// The verb as RBAC rules spell it.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Get => "get",
            Self::List => "list",
            Self::Watch => "watch",
            Self::Create => "create",
            Self::Update => "update",
            Self::Patch => "patch",
            Self::Delete => "delete",
            Self::DeleteCollection => "deletecollection",
        }
    }

    /// Whether the verb only reads.
    #[must_use]
    pub fn is_read(self) -> bool {
        matches!(self, Self::Get | Self::List | Self::Watch)
    }
}

/// A patch of an object.
#[derive(Clone, Debug, PartialEq)]
pub enum Patch {
    /// A JSON merge patch (RFC 7386).
    Merge(Value),
    /// A JSON patch (RFC 6902).
    Json(Value),
    /// A strategic merge patch, which merges lists by key and has directives.
    Strategic(Value),
}

/// The options of a delete.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct DeleteOptions {
    /// The grace period; `None` for the kind's default, 0 to delete at once.
    pub grace_seconds: Option<u64>,
    /// Deletes only the object with this uid.
    pub uid: Option<String>,
    /// Deletes only this version of the object.
    pub resource_version: Option<String>,
    /// What happens to dependents.
    pub propagation: Propagation,
}

/// What happens to objects whose owner is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Propagation {
    /// They are deleted afterwards.
    #[default]
    Background,
    /// They are deleted first.
    Foreground,
    /// They are kept.
    Orphan,
    /// The object's finalizers decide, or else its kind.
    Unspecified,
}

/// The options of a list.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct ListOptions {
    /// The label selector, such as `app=web`.
    pub label_selector: String,
    /// The field selector, such as `spec.nodeName=n1`.
    pub field_selector: String,
    /// If there are any, the caller sends the user only the fields at these paths.
    pub read_fields: Vec<String>,
    /// The most objects of a page, which also ends at a size in bytes. 0 for all.
    pub limit: usize,
    /// The `continue` token of the previous page.
    pub continue_token: String,
    /// `""` for a linearizable read, `"0"` for this master's own state, otherwise the minimum revision.
    pub resource_version: String,
    /// Reads exactly this revision, if it is still available.
    pub exact: bool,
}

/// A page of a list.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Page<T = Object> {
    /// The objects, sorted by namespace and name.
    pub items: Vec<T>,
    /// The revision of all pages.
    pub revision: u64,
    /// The `continue` token of the next page, `""` at the end.
    pub continue_token: String,
    /// The number of objects after this page, 0 if unknown.
    pub remaining: u64,
}

impl Page<ObjectEntry> {
    /// The size of the objects as JSON.
    pub(crate) fn bytes(&self) -> usize {
        self.items.iter().map(|entry| entry.value.len()).sum()
    }

    pub(crate) fn decode(self) -> Page {
        let items = self.items.iter().map(codec::decode_lossy).collect();
        let Self { revision, continue_token, remaining, .. } = self;
        Page { items, revision, continue_token, remaining }
    }
}

/// The options of a watch.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct WatchOptions {
    /// The label selector, such as `app=web`.
    pub label_selector: String,
    /// The field selector, such as `spec.nodeName=n1`.
    pub field_selector: String,
    /// If there are any, the caller sends the user only the fields at these paths.
    pub read_fields: Vec<String>,
    /// `""` or `"0"` to start with the existing objects as ADDED events, otherwise the revision to
    /// start after.
    pub resource_version: String,
    /// Whether to start with the existing objects as ADDED events. `None`: only if there is no revision
    /// to start after.
    pub initial_events: Option<bool>,
    /// Sends BOOKMARK events from time to time.
    pub bookmarks: bool,
    /// The duration of the watch, up to an hour; `None` for the server's default.
    pub timeout: Option<Duration>,
}

/// The types of watch events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum WatchKind {
    /// The object was created, or matches the selectors now.
    Added,
    /// The object changed and matched before.
    Modified,
    /// The object was deleted, or does not match any more.
    Deleted,
    /// Only a revision to resume from.
    Bookmark,
}

impl WatchKind {
    /// The type as the REST API spells it.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Added => "ADDED",
            Self::Modified => "MODIFIED",
            Self::Deleted => "DELETED",
            Self::Bookmark => "BOOKMARK",
        }
    }
}

/// An event of a watch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WatchEvent {
    /// The type of the event.
    pub kind: WatchKind,
    /// The object after the change; for [`WatchKind::Deleted`] before it.
    pub object: Object,
    /// The revision to resume from.
    pub revision: u64,
}

/// The events of a watch. An error ends the stream.
pub type WatchStream = futures::stream::BoxStream<'static, Result<WatchEvent, ApiError>>;

/// An event whose object is still bytes, in the requested version. The entry has the event's revision.
pub(crate) struct StoredEvent {
    pub(crate) kind: WatchKind,
    pub(crate) entry: ObjectEntry,
    /// The value before a modification, if it needs no conversion.
    pub(crate) previous: Option<Bytes>,
    /// Whether the revision and the kind identify it, so that watchers may share its encoding.
    pub(crate) is_shared: bool,
}

impl StoredEvent {
    pub(crate) fn new(kind: WatchKind, entry: ObjectEntry) -> Self {
        Self { kind, entry, previous: None, is_shared: true }
    }

    /// An event that no write has caused.
    pub(crate) fn for_one_watcher(kind: WatchKind, entry: ObjectEntry) -> Self {
        Self { is_shared: false, ..Self::new(kind, entry) }
    }

    pub(crate) fn decode(self) -> WatchEvent {
        WatchEvent {
            kind: self.kind,
            object: codec::decode_lossy(&self.entry),
            revision: self.entry.revision,
        }
    }
}

/// The events of a watch, as many at a time as are ready. An error ends the stream.
pub(crate) type EventBatches = futures::stream::BoxStream<'static, Result<Vec<StoredEvent>, ApiError>>;

/// The scheduler's decision for a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Binding {
    /// The pod's namespace.
    pub namespace: String,
    /// The pod's name.
    pub name: String,
    /// The pod's uid, `""` for any pod of that name.
    pub uid: String,
    /// The node that the pod is bound to.
    pub node: String,
}
