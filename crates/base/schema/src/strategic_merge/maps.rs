//! Merges maps field by field, by the directives of the patch and the schema.

use xebec_json::{Map, Value};

use super::directives::{self, MapDirective, PatchKey};
use super::manifest::ManifestValues;
use super::merge_schema::MergeSchema;
use super::{PatchError, lists};

/// Merges a patch into a map.
pub(super) fn merge(
    mut map: Map,
    patch: &Map,
    schema: MergeSchema,
    manifest: ManifestValues<'_>,
) -> Result<Map, PatchError> {
    match directives::map_directive(patch)? {
        MapDirective::Delete => return Ok(Map::new()),
        MapDirective::Replace => return Ok(directives::map_without_directives(patch)),
        MapDirective::Merge => {}
    }
    if let Some(kept) = directives::retained_keys(patch)? {
        map.retain(|name, _| kept.contains(name.as_str()));
    }
    for (name, value) in patch {
        let outcome = match directives::key(name) {
            PatchKey::Field(field) => {
                merge_field(&mut map, field, value, patch, schema.child(field), manifest.field(field))
            }
            PatchKey::Order(field) if !patch.contains_key(field) => {
                lists::reorder(map.get_mut(field), value, schema.child(field))
            }
            PatchKey::Order(_) | PatchKey::Deletion(_) | PatchKey::MapDirective => Ok(()),
        };
        outcome.map_err(|error| error.with_parent(name))?;
    }
    // Deletions come last, as in Kubernetes: a value that the patch adds and deletes is deleted.
    for (name, value) in patch {
        if let PatchKey::Deletion(field) = directives::key(name) {
            lists::delete_values(map.get_mut(field), value).map_err(|error| error.with_parent(name))?;
        }
    }
    Ok(map)
}

fn merge_field(
    map: &mut Map,
    field: &str,
    value: &Value,
    patch: &Map,
    schema: MergeSchema,
    manifest: ManifestValues<'_>,
) -> Result<(), PatchError> {
    let order = directives::order(patch, field);
    let new = match (map.remove(field), value) {
        (Some(Value::Object(old)), Value::Object(patch)) if !schema.is_replaced() => {
            Some(Value::Object(merge(old, patch, schema, manifest)?))
        }
        (Some(Value::Array(old)), Value::Array(patch)) => {
            Some(Value::Array(lists::merge(old, patch, order, schema, manifest)?))
        }
        (Some(_), value) => directives::without_directives(&schema.resolve_null_entries(value)),
        (None, value) => directives::without_directives(value),
    };
    map.extend(new.map(|new| (field.to_owned(), new)));
    Ok(())
}
