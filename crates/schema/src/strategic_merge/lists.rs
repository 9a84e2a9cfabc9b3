//! Merges lists: replaces them, or merges them item by item where the schema says so. Deletions are
//! applied first, as in Kubernetes.

use serde_json::{Map, Value};

use super::directives::{self, MapDirective};
use super::item_identity::{self, ItemIdentity};
use super::manifest::ManifestValues;
use super::merge_schema::MergeSchema;
use super::{PatchError, maps, order, shared_keys};

/// Merges a patch into a list. The result has the order of the patch if it specifies one.
pub(super) fn merge(
    mut list: Vec<Value>,
    patch: &[Value],
    element_order: Option<&Value>,
    schema: MergeSchema,
    manifest: ManifestValues<'_>,
) -> Result<Vec<Value>, PatchError> {
    let Some((identity, item_schema)) = item_identity::for_list(schema) else {
        return Ok(directives::list_without_directives(patch));
    };
    let element_order = element_order.map(expect_list).transpose()?;
    if let Some(merged) = shared_keys::merge_manifest(&list, element_order, manifest, &identity, item_schema)?
    {
        return Ok(merged);
    }
    let (deletions, changes) = split(patch, element_order, &identity)?;
    let changed: Vec<Value> = changes.iter().map(|(_, item)| (*item).clone()).collect();
    let order = element_order.unwrap_or(&changed);
    let length = list.len();
    if patch.iter().any(directives::is_replace_marker) {
        list.clear();
    }
    for deletion in deletions {
        shared_keys::delete(&mut list, deletion, &changed, element_order, &identity);
    }
    let mut old_order = list.clone();
    for (index, item) in changes {
        merge_item(&mut list, item, [&changed, order], &identity, item_schema, manifest)
            .map_err(|error| error.with_parent(&format!("[{index}]")))?;
    }
    if element_order.is_some() {
        // New items take the positions of deleted ones, so that renaming an item does not move it.
        let freed = old_order.len()..length.min(list.len());
        old_order.extend_from_slice(&list[freed]);
    }
    Ok(order::arrange(list, order, &old_order, &identity))
}

type ItemPatches<'p> = Vec<(usize, &'p Value)>;

/// The items that a patch deletes, and those that it changes or adds with their indices.
fn split<'p>(
    patch: &'p [Value],
    element_order: Option<&[Value]>,
    identity: &ItemIdentity,
) -> Result<(Vec<&'p Value>, ItemPatches<'p>), PatchError> {
    let mut deletions = Vec::new();
    let mut changes = Vec::new();
    for (index, item) in patch.iter().enumerate().filter(|(_, item)| !directives::is_replace_marker(item)) {
        let check = || {
            identity.check(item)?;
            let map_directive =
                item.as_object().map_or(Ok(MapDirective::Merge), directives::map_directive)?;
            if map_directive != MapDirective::Delete {
                check_order(item, element_order, identity)?;
            }
            Ok(map_directive)
        };
        match check().map_err(|error: PatchError| error.with_parent(&format!("[{index}]")))? {
            MapDirective::Delete => deletions.push(item),
            MapDirective::Merge | MapDirective::Replace => changes.push((index, item)),
        }
    }
    Ok((deletions, changes))
}

fn merge_item(
    list: &mut Vec<Value>,
    item: &Value,
    patch_lists: [&[Value]; 2],
    identity: &ItemIdentity,
    schema: MergeSchema,
    manifest: ManifestValues<'_>,
) -> Result<(), PatchError> {
    match (identity.find(list, item, patch_lists), item) {
        (Some(index), Value::Object(patch)) => {
            let old = match std::mem::take(&mut list[index]) {
                Value::Object(old) => old,
                _ => Map::new(),
            };
            let manifest = manifest.item(identity, item);
            list[index] = Value::Object(maps::merge(old, patch, schema, manifest)?);
        }
        (Some(_), _) => {}
        (None, _) => list.extend(directives::without_directives(item)),
    }
    Ok(())
}

/// Checks that the order of the patch includes an added item.
fn check_order(
    item: &Value,
    element_order: Option<&[Value]>,
    identity: &ItemIdentity,
) -> Result<(), PatchError> {
    let is_listed = |order: &[Value]| order.iter().any(|reference| identity.refers_to(reference, item));
    if element_order.is_none_or(|order| order.is_empty() || is_listed(order)) {
        return Ok(());
    }
    Err(PatchError::new("this item is missing from the list's $setElementOrder"))
}

/// Reorders a list that the patch does not change otherwise.
pub(super) fn reorder(
    list: Option<&mut Value>,
    element_order: &Value,
    schema: MergeSchema,
) -> Result<(), PatchError> {
    let element_order = expect_list(element_order)?;
    if let (Some(Value::Array(items)), Some((identity, _))) = (list, item_identity::for_list(schema)) {
        let old = items.clone();
        *items = order::arrange(std::mem::take(items), element_order, &old, &identity);
    }
    Ok(())
}

/// Deletes values from a list of scalars.
pub(super) fn delete_values(list: Option<&mut Value>, values: &Value) -> Result<(), PatchError> {
    let values = expect_list(values)?;
    if let Some(Value::Array(items)) = list {
        items.retain(|item| !values.contains(item));
    }
    Ok(())
}

fn expect_list(value: &Value) -> Result<&[Value], PatchError> {
    value.as_array().map(Vec::as_slice).ok_or_else(|| PatchError::new("expected a list"))
}
