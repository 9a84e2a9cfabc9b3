//! The metadata rules that all kinds share: the fields that the server sets on create, the fields
//! that an update cannot change, when `generation` increases, and when a terminating object is
//! removed.

use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_apimachinery::name::generated;
use xebec_apimachinery::object::Object;
use xebec_model::field::{Field, Json};
use xebec_model::namespace;
use xebec_model::object::{self, metadata};

use crate::Target;
use crate::clock::{IdGenerator, suffix};
use crate::pipeline::AdmissionContext;

/// Fields that the server sets and that updates preserve.
const SYSTEM_FIELDS: [Field<Object, Json>; 5] = [
    metadata::UID.untyped(),
    metadata::CREATION_TIMESTAMP.untyped(),
    metadata::DELETION_TIMESTAMP.untyped(),
    metadata::DELETION_GRACE_PERIOD_SECONDS.untyped(),
    metadata::GENERATION.untyped(),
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
    object.name().is_empty() && !metadata::GENERATE_NAME.get(object).is_empty()
}

/// Sets the metadata of a new object.
pub(crate) fn on_create(admission: &AdmissionContext<'_>, object: &mut Object, identity: &NewIdentity) {
    metadata::SELF_LINK.remove(object);
    metadata::RESOURCE_VERSION.remove(object);
    metadata::DELETION_TIMESTAMP.remove(object);
    metadata::DELETION_GRACE_PERIOD_SECONDS.remove(object);
    if needs_generated_name(object) {
        let name = free_name(admission, metadata::GENERATE_NAME.get(object), identity.name_seed);
        metadata::NAME.set(object, name);
    }
    metadata::UID.set(object, identity.uid.as_str());
    metadata::CREATION_TIMESTAMP.set(object, admission.now);
    metadata::GENERATION.set(object, 1);
    // A node agent registers its Node together with a status. For all other kinds only the server
    // writes the status.
    if admission.target.row.has_subresource("status") && admission.target.row.storage_name() != "nodes" {
        object::STATUS.remove(object);
    }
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
    for field in SYSTEM_FIELDS {
        field.copy(old, new);
    }
    metadata::SELF_LINK.remove(new);
    if admission.target.row.has_subresource("status") {
        copy(new, old, object::STATUS.path());
    }
}

/// Restores the fields that a webhook or policy cannot change.
pub(crate) fn on_mutation(admission: &AdmissionContext<'_>, mutated: &mut Object, before: &Object) {
    on_update(admission, mutated, before);
    metadata::GENERATE_NAME.copy(before, mutated);
    metadata::RESOURCE_VERSION.copy(before, mutated);
    metadata::MANAGED_FIELDS.copy(before, mutated);
}

/// Makes a field of `to` equal to that of `from`, also if it is missing there. Unlike [`Field::copy`],
/// it keeps a null, which a custom object may have as its status.
#[allow(clippy::disallowed_methods, reason = "a field reads a null as not set")]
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
        metadata::GENERATION.set(new, old.generation() + 1);
    }
}

/// Whether an update removes the last finalizer of a terminating object.
pub(crate) fn is_ready_for_removal(object: &Object) -> bool {
    let is_namespace = || object.api_version() == "v1" && object.kind() == "Namespace";
    object.is_terminating()
        && metadata::DELETION_GRACE_PERIOD_SECONDS.get(object) == 0
        && metadata::FINALIZERS.get(object).is_empty()
        && (!is_namespace() || namespace::spec::FINALIZERS.get(object).is_empty())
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
        return Err(bad_request(message));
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
