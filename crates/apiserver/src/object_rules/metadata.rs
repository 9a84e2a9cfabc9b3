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
const KEPT: &[&str] = &[
    "uid",
    "creationTimestamp",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
    "generation",
    "managedFields",
    "generateName",
];

/// How many names are tried for one `generateName`.
const MAX_DRAWS: u64 = 8;

/// The uid and name seed of a new object. They are generated once per request, so that all attempts to
/// write it create the same object.
pub(crate) struct NewIdentity {
    uid: String,
    /// The seed of the names for `generateName`.
    name_seed: u64,
}

impl NewIdentity {
    /// Generates the identity for a request that creates `object`.
    pub(crate) fn draw(ids: &dyn IdGenerator, object: &Object) -> Self {
        Self { uid: ids.uid(), name_seed: if is_nameless(object) { ids.random() } else { 0 } }
    }
}

/// Whether the server generates the object's name.
fn is_nameless(object: &Object) -> bool {
    object.name().is_empty() && !object.text(&["metadata", "generateName"]).is_empty()
}

/// Sets the metadata of a new object.
pub(crate) fn on_create(
    work: &AdmissionContext<'_>,
    object: &mut Object,
    identity: &NewIdentity,
) -> Result<(), ApiError> {
    if !object.resource_version().is_empty() {
        let message = "resourceVersion should not be set on objects to be created";
        return Err(ApiError::new(Reason::BadRequest, message));
    }
    for field in
        ["selfLink", "resourceVersion", "deletionTimestamp", "deletionGracePeriodSeconds", "managedFields"]
    {
        object.remove(&["metadata", field]);
    }
    if is_nameless(object) {
        let name = free_name(work, object.text(&["metadata", "generateName"]), identity.name_seed);
        object.set(&["metadata", "name"], name);
    }
    object.set(&["metadata", "uid"], identity.uid.as_str());
    object.set(&["metadata", "creationTimestamp"], rfc3339(work.now));
    object.set(&["metadata", "generation"], 1);
    // A node agent registers its Node together with a status. For all other kinds only the server
    // writes the status.
    if work.target.row.has_subresource("status") && work.target.row.storage_name() != "nodes" {
        object.remove(&["status"]);
    }
    Ok(())
}

/// The first free name that the seed generates. If none of [`MAX_DRAWS`] is free, returns the last
/// one, and the create fails with `AlreadyExists`.
fn free_name(work: &AdmissionContext<'_>, base: &str, seed: u64) -> String {
    let mut name = String::new();
    for draw in 0..MAX_DRAWS {
        // An odd step far larger than the range of suffixes, so that the names of one seed are
        // unrelated.
        name = generated(base, &suffix(seed.wrapping_add(draw.wrapping_mul(0x9e37_79b9_7f4a_7c15))));
        let target = Target::object(work.target.row, &work.target.namespace, &name);
        if work.state.get(&target.key()).is_none() {
            break;
        }
    }
    name
}

/// Restores the fields that an update cannot change.
pub(crate) fn on_update(work: &AdmissionContext<'_>, new: &mut Object, old: &Object) {
    keep_system_fields(new, old);
    if work.target.row.has_subresource("status") {
        copy(new, old, &["status"]);
    }
}

/// The stored object with one part replaced, for the update of a subresource.
pub(crate) fn with_part(old: &Object, new: &Object, part: &[&str]) -> Object {
    let mut merged = old.clone();
    copy(&mut merged, new, part);
    merged
}

fn keep_system_fields(new: &mut Object, old: &Object) {
    for field in KEPT {
        copy(new, old, &["metadata", field]);
    }
    new.remove(&["metadata", "selfLink"]);
}

fn copy(to: &mut Object, from: &Object, path: &[&str]) {
    match from.get(path) {
        Some(value) => to.set(path, value.clone()),
        None => {
            to.remove(path);
        }
    }
}

/// Increments the generation if a field changed that controllers react to.
pub(crate) fn bump_generation(work: &AdmissionContext<'_>, new: &mut Object, old: &Object) {
    if work.target.row.has_new_content(new, old) {
        new.set(&["metadata", "generation"], old.generation() + 1);
    }
}

/// Whether an update removes the last finalizer of a terminating object.
pub(crate) fn is_released(object: &Object) -> bool {
    let some =
        |path: &[&str]| object.get(path).and_then(Value::as_array).is_some_and(|list| !list.is_empty());
    let grace = object.get(&["metadata", "deletionGracePeriodSeconds"]).and_then(Value::as_i64);
    object.is_terminating()
        && grace.unwrap_or(0) == 0
        && !some(&["metadata", "finalizers"])
        && !(object.kind() == "Namespace" && some(&["spec", "finalizers"]))
}

/// Rejects a write that is based on another version of the object.
pub(crate) fn check_preconditions(
    work: &AdmissionContext<'_>,
    request: &Object,
    old: &Object,
) -> Result<(), ApiError> {
    let version = request.resource_version();
    check_version(work, (!version.is_empty() && version != "0").then_some(version), old)?;
    check_uid(work, Some(request.uid()).filter(|uid| !uid.is_empty()), old)
}

pub(crate) fn check_version(
    work: &AdmissionContext<'_>,
    requested: Option<&str>,
    old: &Object,
) -> Result<(), ApiError> {
    let Some(requested) = requested else { return Ok(()) };
    if requested.parse::<u64>().is_err() {
        let message = format!("metadata.resourceVersion: {requested:?} is no resource version");
        return Err(ApiError::new(Reason::BadRequest, message));
    }
    if requested == old.resource_version() {
        return Ok(());
    }
    let why = "the object has been modified; please apply your changes to the latest version and try again";
    Err(work.target.conflict(why))
}

pub(crate) fn check_uid(
    work: &AdmissionContext<'_>,
    requested: Option<&str>,
    old: &Object,
) -> Result<(), ApiError> {
    match requested {
        Some(requested) if requested != old.uid() => Err(work.target.conflict(&format!(
            "Precondition failed: UID in precondition: {requested}, UID in object meta: {}",
            old.uid()
        ))),
        _ => Ok(()),
    }
}
