//! Turns an applied transaction into a record. Every master does that itself, so the log carries only the author.
//!
//! [`AppliedChange::new`] runs between two entries of the log, so it copies no object. The costly part,
//! [`AppliedChange::into_records`], runs on another thread.

use bytes::Bytes;
use xebec_model::object::metadata::{DELETION_TIMESTAMP, FINALIZERS, GENERATION, MANAGED_FIELDS, UID};
use xebec_model::pod;
use xebec_state::{ChangeAuthor, Key, Operation, State, Transaction, json_scan};

use crate::record::{HistoryRecord, NAMESPACES, RecordScope, SECRETS};
use crate::secret_values;

/// The memory of a change beside its objects.
const OVERHEAD_BYTES: usize = 512;

/// A change with its objects as they are stored.
pub struct AppliedChange {
    revision: u64,
    scope: RecordScope,
    author: ChangeAuthor,
    key: Key,
    stored_namespace: Option<Bytes>,
    before: Option<Bytes>,
    after: Option<Bytes>,
}

impl AppliedChange {
    /// The revision that it gave the store.
    #[must_use]
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// What a transaction with an author changes, if this state accepts it.
    #[must_use]
    pub fn new(state: &State, transaction: &Transaction) -> Option<Self> {
        let author = transaction.author.as_deref()?.clone();
        let (key, after) = match transaction.operations.first()? {
            Operation::Put(key, value) => (key.clone(), Some(value.clone())),
            Operation::Delete(key) => (key.clone(), None),
        };
        let before = state.get(&key).map(|entry| entry.value.clone());
        let stored_namespace = match &*key.resource {
            NAMESPACES => before.clone().or_else(|| after.clone()),
            _ => stored_namespace(state, &key.namespace).cloned(),
        };
        let revision = state.revision() + 1;
        Some(Self { revision, scope: RecordScope::Change, author, key, stored_namespace, before, after })
    }

    /// The memory that it holds.
    #[must_use]
    pub fn bytes(&self) -> usize {
        OVERHEAD_BYTES + self.before.iter().chain(&self.after).map(Bytes::len).sum::<usize>()
    }

    /// Frees the objects. The record will be a gap.
    pub fn forget_content(&mut self) {
        self.scope = RecordScope::Object;
        self.before = None;
        self.after = None;
    }

    /// Turns changes into records. A change gets none if it touches only the status or the finalizers, or an object
    /// that is already being deleted.
    pub fn into_records(changes: impl IntoIterator<Item = Self>) -> impl Iterator<Item = HistoryRecord> {
        // Changes come in runs of one namespace, and reading it costs as much as reading a small object.
        let mut namespace = None;
        let mut namespace_uid = String::new();
        changes.into_iter().filter_map(move |mut change| {
            if change.stored_namespace != namespace {
                namespace = change.stored_namespace.take();
                namespace.as_deref().and_then(uid).unwrap_or_default().clone_into(&mut namespace_uid);
            }
            change.into_record(&namespace_uid)
        })
    }

    fn into_record(self, namespace_uid: &str) -> Option<HistoryRecord> {
        let Self { revision, scope, author, key, before, after, .. } = self;
        let mut before = before.as_deref().map(remembered_form);
        let mut after = after.as_deref().map(remembered_form);
        // The write that sets `deletionTimestamp` is recorded as the deletion. Later writes only carry it out.
        if before.as_deref().is_some_and(is_terminating) {
            return None;
        }
        after.take_if(|object| is_terminating(object));
        if scope == RecordScope::Change && !differs(before.as_deref(), after.as_deref()) {
            return None;
        }
        if *key.resource == *SECRETS {
            secret_values::hide(&mut before, &mut after);
        }
        Some(HistoryRecord {
            revision,
            scope: scope.into(),
            author,
            resource: key.resource.to_string(),
            namespace: if *key.resource == *NAMESPACES { &key.name } else { &key.namespace }.to_string(),
            namespace_uid: namespace_uid.to_owned(),
            name: key.name.to_string(),
            before,
            after,
        })
    }
}

/// A stored object without its status, its generation and the owners of its fields.
#[must_use]
pub fn remembered_form(stored: &[u8]) -> Bytes {
    json_scan::without_members(stored, &[MANAGED_FIELDS.path(), GENERATION.path(), pod::STATUS.path()]).into()
}

/// The uid of the namespace that has this name now.
#[must_use]
pub fn namespace_uid<'a>(state: &'a State, name: &str) -> Option<&'a str> {
    uid(stored_namespace(state, name)?)
}

fn stored_namespace<'a>(state: &'a State, name: &str) -> Option<&'a Bytes> {
    state.find(NAMESPACES, ("", name)).map(|(.., entry)| &entry.value)
}

pub(crate) fn uid(object: &[u8]) -> Option<&str> {
    json_scan::plain_text(object, UID.path().iter().copied())
}

pub(crate) fn is_terminating(object: &[u8]) -> bool {
    json_scan::find_rare(object, DELETION_TIMESTAMP.path())
        .is_some_and(|value| json_scan::plain_text(value, []).is_some())
}

/// Whether two versions differ in more than their finalizers, which are only the bookkeeping of controllers.
fn differs(before: Option<&[u8]>, after: Option<&[u8]>) -> bool {
    let has_finalizers = |object| json_scan::find_rare(object, FINALIZERS.path()).is_some();
    let content = |object| json_scan::without_members(object, &[FINALIZERS.path()]);
    match (before, after) {
        (Some(old), Some(new)) if has_finalizers(old) || has_finalizers(new) => content(old) != content(new),
        _ => before != after,
    }
}
