//! Merges lists: replaces them, or merges them item by item where the schema says so. Deletions are
//! applied first, as in Kubernetes.

use std::collections::HashSet;

use xebec_json::{Map, Value};

use super::directives::{self, MapDirective};
use super::indexed_list::{IndexedList, ListIndex};
use super::item_identity::{self, ItemIdentity};
use super::manifest::{ManifestItems, ManifestValues};
use super::merge_schema::MergeSchema;
use super::{PatchError, maps, order, shared_keys};

/// Merges a patch into a list. The result has the order of the patch if it specifies one.
pub(super) fn merge(
    list: Vec<Value>,
    patch: &[Value],
    element_order: Option<&Value>,
    schema: MergeSchema,
    manifest: ManifestValues<'_>,
) -> Result<Vec<Value>, PatchError> {
    let Some((identity, item_schema)) = item_identity::for_list(schema) else {
        let items: Vec<_> = patch.iter().map(|item| schema.item().resolve_null_entries(item)).collect();
        return Ok(directives::list_without_directives(&items));
    };
    let element_order = element_order.map(expect_list).transpose()?;
    let length = list.len();
    let manifest = manifest.items(&identity)?;
    let mut list = IndexedList::new(&identity, list)?;
    if let Some(merged) = shared_keys::merge_manifest(&list, element_order, &manifest, item_schema)? {
        return Ok(merged);
    }

    let element_order = element_order.map(|order| ListIndex::new(&identity, order)).transpose()?;
    let (deletions, changes) = split(patch, element_order.as_ref(), &identity)?;
    let changed = ListIndex::new(&identity, changes.iter().map(|(_, item)| *item))?;
    let order = element_order.as_ref().unwrap_or(&changed);
    if patch.iter().any(directives::is_replace_marker) {
        list = IndexedList::new(&identity, [])?;
    }
    for deletion in ListIndex::new(&identity, deletions)?.into_items() {
        shared_keys::delete(&mut list, deletion, &changed, element_order.as_ref());
    }
    let mut old_order: Vec<Value> = list.iter().cloned().collect();
    for (index, item) in changes {
        merge_item(&mut list, item, [&changed, order], item_schema, &manifest)
            .map_err(|error| error.with_parent(&format!("[{index}]")))?;
    }
    let list: Vec<Value> = list.into_items().collect();
    if element_order.is_some() {
        // New items take the positions of deleted ones, so that renaming an item does not move it.
        let freed = old_order.len()..length.min(list.len());
        old_order.extend_from_slice(&list[freed]);
    }
    Ok(order::arrange(list, order, &ListIndex::new(&identity, &old_order)?))
}

type ItemPatches<'p> = Vec<(usize, &'p Value)>;

/// The items that a patch deletes, and those that it changes or adds with their indices.
fn split<'p>(
    patch: &'p [Value],
    element_order: Option<&ListIndex<'_>>,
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
                check_order(item, element_order)?;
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

/// `patch_lists` are the items that the patch changes and those that it orders.
fn merge_item(
    list: &mut IndexedList<'_, Value>,
    item: &Value,
    patch_lists: [&ListIndex<'_>; 2],
    schema: MergeSchema,
    manifest: &ManifestItems<'_>,
) -> Result<(), PatchError> {
    let position = list.closest(item, || patch_lists.iter().all(|items| items.count(item) < 2));
    let Some(live) = position.and_then(|position| list.get_mut(position)) else {
        return directives::without_directives(item).map_or(Ok(()), |item| list.push(item));
    };
    if let Value::Object(patch) = item {
        let old = match live.take() {
            Value::Object(old) => old,
            _ => Map::new(),
        };
        *live = Value::Object(maps::merge(old, patch, schema, manifest.item(item))?);
    }
    Ok(())
}

/// Checks that the order of the patch includes an added item.
fn check_order(item: &Value, element_order: Option<&ListIndex<'_>>) -> Result<(), PatchError> {
    if element_order.is_none_or(|order| order.iter().next().is_none() || order.reference_to(item).is_some()) {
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
        let order = ListIndex::new(&identity, element_order)?;
        let old = ListIndex::new(&identity, &old)?;
        *items = order::arrange(std::mem::take(items), &order, &old);
    }
    Ok(())
}

/// Deletes values from a list of scalars.
pub(super) fn delete_values(list: Option<&mut Value>, values: &Value) -> Result<(), PatchError> {
    let values: HashSet<&Value> = expect_list(values)?.iter().collect();
    if let Some(Value::Array(items)) = list {
        items.retain(|item| !values.contains(item));
    }
    Ok(())
}

fn expect_list(value: &Value) -> Result<&[Value], PatchError> {
    value.as_array().map(Vec::as_slice).ok_or_else(|| PatchError::new("expected a list"))
}
