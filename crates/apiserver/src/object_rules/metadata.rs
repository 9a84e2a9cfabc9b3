//! The metadata rules that all kinds share: the fields that the server sets on create, the fields
//! that an update cannot change, when `generation` increases, and when a terminating object is
//! removed.

use serde_json::Value;
use xebec_api::error::{ApiError, Reason};
use xebec_api::name::generated;
use xebec_api::object::Object;
use xebec_api::time::rfc3339;

use crate::Target;
use crate::clock::{IdGenerator, suffix};
use crate::pipeline::AdmissionContext;

/// Fields that the server sets and that updates preserve.
const SYSTEM_FIELDS: &[&str] = &[
    "uid",
    "creationTimestamp",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
    "generation",
    "generateName",
];

/// How many names are tried for one `generateName`.
const MAX_NAME_ATTEMPTS: u64 = 8;

/// The uid and name seed of a new object. They are generated once per request, so that all attempts to
/// write it create the same object.
pub(crate) struct NewIdentity {
    uid: String,
    /// The seed of the names for `generateName`.
    name_seed: u64,
}

impl NewIdentity {
    /// Generates the identity for a request that creates `object`.
    pub(crate) fn generate(ids: &dyn IdGenerator, object: &Object) -> Self {
        Self { uid: ids.uid(), name_seed: if needs_generated_name(object) { ids.random() } else { 0 } }
    }
}

/// Whether the server generates the object's name.
fn needs_generated_name(object: &Object) -> bool {
    object.name().is_empty() && !object.text(&["metadata", "generateName"]).is_empty()
}

/// Sets the metadata of a new object.
pub(crate) fn on_create(
    admission: &AdmissionContext<'_>,
    object: &mut Object,
    identity: &NewIdentity,
) -> Result<(), ApiError> {
    if !object.resource_version().is_empty() {
        let message = "resourceVersion should not be set on objects to be created";
        return Err(ApiError::new(Reason::BadRequest, message));
    }
    for field in ["selfLink", "resourceVersion", "deletionTimestamp", "deletionGracePeriodSeconds"] {
        object.remove(&["metadata", field]);
    }
    if needs_generated_name(object) {
        let name = free_name(admission, object.text(&["metadata", "generateName"]), identity.name_seed);
        object.set(&["metadata", "name"], name);
    }
    object.set(&["metadata", "uid"], identity.uid.as_str());
    object.set(&["metadata", "creationTimestamp"], rfc3339(admission.now));
    object.set(&["metadata", "generation"], 1);
    // A node agent registers its Node together with a status. For all other kinds only the server
    // writes the status.
    if admission.target.row.has_subresource("status") && admission.target.row.storage_name() != "nodes" {
        object.remove(&["status"]);
    }
    Ok(())
}

/// The first free name that the seed generates. If none of [`MAX_NAME_ATTEMPTS`] is free, returns the last
/// one, and the create fails with `AlreadyExists`.
fn free_name(admission: &AdmissionContext<'_>, base: &str, seed: u64) -> String {
    let mut name = String::new();
    for attempt in 0..MAX_NAME_ATTEMPTS {
        // An odd step far larger than the range of suffixes, so that the names of one seed are
        // unrelated.
        name = generated(base, &suffix(seed.wrapping_add(attempt.wrapping_mul(0x9e37_79b9_7f4a_7c15))));
        let target = Target::object(&admission.target.row, &admission.target.namespace, &name);
        if admission.state.get(&target.key()).is_none() {
            break;
        }
    }
    name
}

/// Restores the fields that an update cannot change.
pub(crate) fn on_update(admission: &AdmissionContext<'_>, new: &mut Object, old: &Object) {
    keep_system_fields(new, old);
    if admission.target.row.has_subresource("status") {
        copy(new, old, &["status"]);
    }
}

/// Restores the fields that a webhook or policy cannot change.
pub(crate) fn on_mutation(admission: &AdmissionContext<'_>, mutated: &mut Object, before: &Object) {
    on_update(admission, mutated, before);
    for field in ["resourceVersion", "managedFields"] {
        copy(mutated, before, &["metadata", field]);
    }
}

fn keep_system_fields(new: &mut Object, old: &Object) {
    for field in SYSTEM_FIELDS {
        copy(new, old, &["metadata", field]);
    }
    new.remove(&["metadata", "selfLink"]);
}

/// Makes a field of `to` equal to that of `from`, also if it is missing there.
pub(crate) fn copy(to: &mut Object, from: &Object, path: &[&str]) {
    match from.get(path) {
        Some(value) => to.set(path, value.clone()),
        None => {
            to.remove(path);
        }
    }
}

/// Increments the generation if a field changed that controllers react to.
pub(crate) fn bump_generation(admission: &AdmissionContext<'_>, new: &mut Object, old: &Object) {
    if admission.target.row.has_new_content(new, old) {
        new.set(&["metadata", "generation"], old.generation() + 1);
    }
}

/// Whether an update removes the last finalizer of a terminating object.
pub(crate) fn is_ready_for_removal(object: &Object) -> bool {
    let is_non_empty =
        |path: &[&str]| object.get(path).and_then(Value::as_array).is_some_and(|list| !list.is_empty());
    let grace = object.get(&["metadata", "deletionGracePeriodSeconds"]).and_then(Value::as_i64);
    object.is_terminating()
        && grace.unwrap_or(0) == 0
        && !is_non_empty(&["metadata", "finalizers"])
        && !(object.api_version() == "v1"
            && object.kind() == "Namespace"
            && is_non_empty(&["spec", "finalizers"]))
}

/// Rejects a write that is based on another version of the object.
pub(crate) fn check_preconditions(
    admission: &AdmissionContext<'_>,
    request: &Object,
    old: &Object,
) -> Result<(), ApiError> {
    let version = request.resource_version();
    check_version(admission, (!version.is_empty() && version != "0").then_some(version), old)?;
    check_uid(admission, Some(request.uid()).filter(|uid| !uid.is_empty()), old)
}

pub(crate) fn check_version(
    admission: &AdmissionContext<'_>,
    requested: Option<&str>,
    old: &Object,
) -> Result<(), ApiError> {
    let Some(requested) = requested else { return Ok(()) };
    if requested.parse::<u64>().is_err() {
        let message = format!("metadata.resourceVersion: {requested:?} is not a valid resource version");
        return Err(ApiError::new(Reason::BadRequest, message));
    }
    if requested == old.resource_version() {
        return Ok(());
    }
    let detail =
        "the object has been modified; please apply your changes to the latest version and try again";
    Err(admission.target.conflict(detail))
}

pub(crate) fn check_uid(
    admission: &AdmissionContext<'_>,
    requested: Option<&str>,
    old: &Object,
) -> Result<(), ApiError> {
    match requested {
        Some(requested) if requested != old.uid() => Err(admission.target.conflict(&format!(
            "Precondition failed: UID in precondition: {requested}, UID in object meta: {}",
            old.uid()
        ))),
        _ => Ok(()),
    }
}
