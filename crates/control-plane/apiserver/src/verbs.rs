//! The verbs, one file each, and the subresources with behavior of their own. Each is a method of
//! [`crate::ApiServer`].

mod apply;
mod bind;
mod create;
mod delete;
mod delete_collection;
mod eviction;
mod get;
mod list;
mod patch;
mod review;
mod scale;
mod separate_events;
mod service_token;
mod stored_form;
mod subresource;
mod update;
mod watch;
mod written_object;

use std::sync::Arc;

use xebec_apimachinery::error::{ApiError, FieldError, Reason};
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::{DELETION_TIMESTAMP, NAMESPACE};
use xebec_state::{Key, Operation, Precondition, State, Transaction, json_scan};

pub(crate) use self::update::IfMissing;
pub(crate) use self::written_object::WrittenObject;
use crate::custom_kinds::custom_storage;
use crate::history::author;
use crate::object_rules::allocation::{self, Allocation};
use crate::pipeline::{AdmissionContext, WriteDecision, quota};
use crate::store::codec;
use crate::{RequestContext, ServedKinds, Target};

pub(crate) use patch::operations as json_patch_operations;
pub(crate) use watch::permission::PERMISSION_CHECK_INTERVAL;

/// The stored object of a target.
fn read(state: &State, target: &Target) -> Result<Object, ApiError> {
    let entry = state.get(&target.key()).ok_or_else(|| target.not_found())?;
    // A terminating object has nothing to lose, and its finalizers must be removable.
    codec::decode(entry)
        .or_else(|error| Some(codec::decode_lossy(entry)).filter(Object::is_terminating).ok_or(error))
}

/// Like [`read`], to show or delete the object. If only a part can be read, the user gets a warning.
fn read_lossy(ctx: &RequestContext, state: &State, target: &Target) -> Result<Object, ApiError> {
    let entry = state.get(&target.key()).ok_or_else(|| target.not_found())?;
    Ok(codec::decode(entry).unwrap_or_else(|error| {
        ctx.warnings.add(error.message);
        codec::decode_lossy(entry)
    }))
}

/// Like [`read`], with a custom object converted to the target's version.
async fn read_converted(kinds: &ServedKinds, state: &State, target: &Target) -> Result<Object, ApiError> {
    kinds.convert_one(&target.row, read(state, target)?).await
}

/// The revision of an object that was read by [`read`].
fn revision(object: &Object) -> u64 {
    object.resource_version().parse().expect("a stored object carries its revision")
}

/// The allocations and quota updates that the transaction of a write must include.
fn allocate(
    admission: &AdmissionContext<'_>,
    old: Option<&Object>,
    mut new: Option<&mut Object>,
) -> Result<Allocation, ApiError> {
    let mut allocation = Allocation::default();
    if admission.target.row.storage_name() == "services" {
        let seed = admission.settings.ids.random();
        allocation = allocation::plan(admission.state, admission.settings, old, new.as_deref_mut(), seed)?;
    }
    if let Some(new) = new {
        let charged = quota::charge(admission, new, old)?;
        allocation.preconditions.extend(charged.preconditions);
        allocation.operations.extend(charged.operations);
    }
    Ok(allocation)
}

/// A transaction that stores `new`, and its response.
async fn store_object(
    admission: &AdmissionContext<'_>,
    key: Key,
    mut object: Object,
    condition: Precondition,
    extra: Allocation,
) -> Result<WriteDecision<Object>, ApiError> {
    let is_new = matches!(condition, Precondition::Absent(_));
    let mut preconditions = vec![condition];
    preconditions.extend(extra.preconditions);
    let value = if let Some(custom) = &admission.target.row.custom {
        let write =
            Box::pin(custom_storage::prepare_write(admission, &custom.definition, object, is_new)).await?;
        preconditions.push(write.precondition);
        object = write.response;
        codec::encode(&write.stored)
    } else {
        codec::encode(&object)
    };
    if !is_new && admission.state.get(&key).is_some_and(|entry| entry.value == value) {
        return Ok(WriteDecision::without_changes(object));
    }
    let mut operations = vec![Operation::Put(key, value)];
    operations.extend(extra.operations);
    let author = author::of_write(admission, &object, object.is_terminating());
    let transaction = Transaction { preconditions, operations, author, ..Transaction::default() };
    let finish = move |revisions: &[u64]| {
        if let Some(revision) = revisions.first() {
            codec::set_revision(&mut object, *revision);
        }
        object
    };
    Ok(WriteDecision { transaction, finish: Box::new(finish) })
}

/// A transaction that removes the stored object `old` and releases its allocations.
fn remove_object(
    admission: &AdmissionContext<'_>,
    old: &Object,
    response: Object,
) -> Result<WriteDecision<Object>, ApiError> {
    let preconditions = vec![Precondition::AtRevision(admission.target.key(), revision(old))];
    let mut operations = vec![Operation::Delete(admission.target.key())];
    operations.extend(allocate(admission, Some(old), None)?.operations);
    let author = author::of_write(admission, old, true);
    let transaction = Transaction { preconditions, operations, author, ..Transaction::default() };
    Ok(WriteDecision { transaction, finish: Box::new(move |_| response) })
}

/// Checks that the namespace exists and is not terminating. Returns the precondition that it stays unchanged.
fn require_active_namespace(state: &Arc<State>, target: &Target) -> Result<Option<Precondition>, ApiError> {
    if !target.row.namespaced {
        return Ok(None);
    }
    let key = Key::new("namespaces", "", &target.namespace);
    let entry = state.get(&key).ok_or_else(|| ApiError::not_found("", "namespaces", &target.namespace))?;
    if json_scan::plain_text(&entry.value, DELETION_TIMESTAMP.path().iter().copied()).is_some() {
        let message = format!(
            "{} {:?} is forbidden: unable to create new content in namespace {} because it is being terminated",
            target.qualified(),
            target.name,
            target.namespace
        );
        let mut error = ApiError::new(Reason::Forbidden, message);
        // By this cause clients detect that a retry is useless.
        let detail = format!("namespace {} is being terminated", target.namespace);
        error.causes.push(FieldError::new("NamespaceTerminating", NAMESPACE.to_string(), detail));
        return Err(error);
    }
    Ok(Some(Precondition::AtRevision(key, entry.revision)))
}

fn method_not_allowed(target: &Target, verb: &str) -> ApiError {
    let message = format!("{verb} is not supported on resources of kind {:?}", target.qualified());
    ApiError::new(Reason::MethodNotAllowed, message)
}
