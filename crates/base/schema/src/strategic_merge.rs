//! Strategic merge patches: JSON merge patches that merge lists item by item, with the merge keys
//! of the schema table, and that have directives:
//!
//! | directive | effect |
//! |---|---|
//! | `$patch: replace` | replaces the map, or the list that contains the item |
//! | `$patch: delete` | empties the map, or removes the item with that key |
//! | `$patch: merge` | none: this is the default |
//! | `$retainKeys: [...]` | removes all other keys |
//! | `$setElementOrder/LIST: [...]` | orders the named items; the others keep their places among them |
//! | `$deleteFromPrimitiveList/LIST: [...]` | removes these values |
//!
//! This module is pure and does not validate. A field without a schema merges as in a JSON merge
//! patch; decoding rejects it later.

mod directives;
mod indexed_list;
mod item_identity;
mod lists;
mod manifest;
mod maps;
mod merge_schema;
mod order;
mod shared_keys;
#[cfg(test)]
mod tests;

use xebec_json::Map;

use crate::schema_table::TypeSchema;

/// The error for a patch that cannot be applied.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{path}: {message}")]
pub struct PatchError {
    /// The path in the patch, such as `spec.template.spec.containers[1]`.
    pub path: String,
    /// What is wrong with it.
    pub message: String,
}

impl PatchError {
    fn new(message: impl Into<String>) -> Self {
        Self { path: String::new(), message: message.into() }
    }

    /// The same error with `step` in front of its path: `name` or `[3]`.
    fn with_parent(mut self, step: &str) -> Self {
        let dot = if self.path.is_empty() || self.path.starts_with('[') { "" } else { "." };
        self.path = format!("{step}{dot}{}", self.path);
        self
    }
}

/// Applies a patch to an object of this type.
///
/// # Errors
/// The invalid part of the patch.
pub fn apply(object_type: &'static TypeSchema, object: Map, patch: &Map) -> Result<Map, PatchError> {
    let manifests = manifest::AppliedManifests::read(&object, patch);
    maps::merge(object, patch, merge_schema::MergeSchema::Struct(object_type), manifests.root())
}
