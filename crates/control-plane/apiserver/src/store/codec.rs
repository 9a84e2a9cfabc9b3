//! Encodes objects for the store: canonical JSON without `resourceVersion`, which is the revision
//! of the entry and is added when it is read.

use bytes::Bytes;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::RESOURCE_VERSION;
use xebec_state::{Key, ObjectEntry, Operation};

/// Decodes an entry.
pub(crate) fn decode(entry: &ObjectEntry) -> Result<Object, ApiError> {
    decode_at(&entry.value, entry.revision)
}

/// Decodes a value as of a revision.
pub(crate) fn decode_at(value: &Bytes, revision: u64) -> Result<Object, ApiError> {
    let mut object = Object::from_json(value).map_err(|error| {
        ApiError::new(Reason::InternalError, error.describe_stored(&Object::from_json_lossy(value)))
    })?;
    set_revision(&mut object, revision);
    Ok(object)
}

/// Decodes what can be read of an entry, and logs if that is not all. It is for showing and deleting objects, where
/// one must not fail the others. An update would lose the rest, and a rule that is read in part may allow too much.
pub(crate) fn decode_lossy(entry: &ObjectEntry) -> Object {
    decode(entry).unwrap_or_else(|error| {
        tracing::error!(revision = entry.revision, "{}", error.message);
        let mut object = Object::from_json_lossy(&entry.value);
        set_revision(&mut object, entry.revision);
        object
    })
}

/// Sets the `resourceVersion` of an object.
pub(crate) fn set_revision(object: &mut Object, revision: u64) {
    RESOURCE_VERSION.set(object, revision.to_string());
}

/// Encodes an object for the store.
pub(crate) fn encode(object: &Object) -> Bytes {
    let mut stored = object.clone();
    RESOURCE_VERSION.remove(&mut stored);
    // The state keeps these bytes, and so any spare room behind them.
    stored.to_json().into_boxed_slice().into()
}

/// The operation that stores an object.
pub(crate) fn put(key: Key, object: &Object) -> Operation {
    Operation::Put(key, encode(object))
}
