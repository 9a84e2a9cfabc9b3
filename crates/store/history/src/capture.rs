//! Turns an applied transaction into a record. Every master does that itself, so the log carries only the author.
//!
//! [`AppliedChange::new`] runs between two entries of the log, so it copies no object. The costly part,
//! [`AppliedChange::into_records`], runs on another thread.

use bytes::Bytes;
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::{DELETION_TIMESTAMP, FINALIZERS, GENERATION, MANAGED_FIELDS, UID};
use xebec_model::{persistent_volume, persistent_volume_claim, pod};
use xebec_state::{ChangeAuthor, Key, Operation, State, Transaction, json_scan};
use xebec_volume_records::volume_backup::BackupStatus;

use crate::record::{CLAIMS, HistoryRecord, NAMESPACES, RecordScope, SECRETS, VOLUMES};
use crate::run_state::{RUN_ONCE, RunState};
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
    /// The volume that a claim names.
    stored_volume: Option<Bytes>,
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
        let stored_volume = match (&*key.resource, &before) {
            (CLAIMS, Some(claim)) => stored_volume(state, claim).cloned(),
            _ => None,
        };
        let revision = state.revision() + 1;
        Some(Self {
            revision,
            scope: RecordScope::Change,
            author,
            key,
            stored_namespace,
            stored_volume,
            before,
            after,
        })
    }

    /// The memory that it holds.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let objects = [&self.before, &self.after, &self.stored_volume].into_iter().flatten();
        OVERHEAD_BYTES + self.author.sealed_secret.len() + objects.map(Bytes::len).sum::<usize>()
    }

    /// Frees the objects. The record will be a gap.
    pub fn forget_content(&mut self) {
        self.scope = RecordScope::Object;
        self.before = None;
        self.after = None;
        self.stored_volume = None;
        self.author.sealed_secret = Bytes::new();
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
        let Self { revision, scope, author, key, before: stored, after, stored_volume, .. } = self;
        let mut before = stored.as_deref().map(remembered_form);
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
        let deleted = if after.is_none() { stored.as_deref() } else { None };
        let run_state = match deleted {
            Some(json) if RUN_ONCE.contains(&&*key.resource) => {
                RunState::from_object(&Object::from_json_lossy(json))
            }
            _ => RunState::Unknown,
        };
        let last_backup = deleted.zip(stored_volume).and_then(|(claim, volume)| last_backup(claim, &volume));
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
            run_state: run_state.into(),
            last_backup: last_backup.unwrap_or_default(),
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

fn stored_volume<'a>(state: &'a State, claim: &[u8]) -> Option<&'a Bytes> {
    let name =
        json_scan::plain_text(claim, persistent_volume_claim::spec::VOLUME_NAME.path().iter().copied())?;
    state.find(VOLUMES, ("", name)).map(|(.., entry)| &entry.value)
}

/// Any user can name a volume in a claim, so the volume must name the claim too.
fn last_backup(claim: &[u8], volume: &[u8]) -> Option<String> {
    let volume = Object::from_json_lossy(volume);
    if uid(claim) != Some(persistent_volume::spec::claim_ref::UID.get(&volume)) {
        return None;
    }
    Some(BackupStatus::from_volume(&volume).last?.id)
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
