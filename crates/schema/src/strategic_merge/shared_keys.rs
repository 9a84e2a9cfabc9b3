//! List items that share a merge key, such as port 53 over TCP and UDP.
//!
//! `kubectl` identifies items by the merge key alone and pairs items with the same key by position.
//! Its patches are therefore ambiguous: they turn one port into the other, or delete "port 53".
//! Kubernetes then drops ports that the manifest contains.
//!
//! Here the manifest decides, which `kubectl apply` sends along. Without a manifest, an item is
//! kept if the patch names it by all its keys, and as many items are kept as the order of the list
//! names.

use serde_json::{Map, Value};

use super::item_identity::ItemIdentity;
use super::manifest::ManifestValues;
use super::merge_schema::MergeSchema;
use super::{PatchError, maps};

/// Merges a list with shared merge keys by its manifests. `None` if no merge key is shared, or there is
/// no manifest that belongs to this patch.
pub(super) fn merge_manifest(
    old: &[Value],
    element_order: Option<&[Value]>,
    manifest: ManifestValues<'_>,
    identity: &ItemIdentity,
    schema: MergeSchema,
) -> Result<Option<Vec<Value>>, PatchError> {
    if !identity.shares_merge_keys() {
        return Ok(None);
    }
    let list = |value: Option<&Value>| value.and_then(Value::as_array).cloned().unwrap_or_default();
    let (previous, current) = (list(manifest.previous), list(manifest.current));
    let manifest_matches_patch = element_order.is_some_and(|element_order| {
        element_order.len() == current.len()
            && element_order
                .iter()
                .zip(&current)
                .all(|(reference, item)| identity.merge_keys_equal(reference, item))
    });
    if !manifest_matches_patch
        || ![old, &previous, &current].into_iter().any(|list| has_shared_key(list, identity))
    {
        return Ok(None);
    }
    let mut rest = old.to_vec();
    let mut merged = Vec::with_capacity(current.len());
    for item in &current {
        let last_applied = counterpart(&previous, item, [&previous, &current], identity);
        let last_applied = last_applied.and_then(|index| previous[index].as_object());
        let live = counterpart(&rest, item, [old, &current], identity).map(|index| rest.remove(index));
        merged.push(match (live, item) {
            (Some(Value::Object(live)), Value::Object(current)) => Value::Object(maps::merge(
                live,
                &difference(last_applied, current),
                schema,
                ManifestValues::default(),
            )?),
            _ => item.clone(),
        });
    }
    // Items that others added are kept.
    rest.retain(|item| !previous.iter().any(|other| identity.all_keys_equal(other, item)));
    merged.extend(rest);
    Ok(Some(merged))
}

/// The index of the item with equal keys, or of the only item with that merge key in both lists.
fn counterpart(list: &[Value], item: &Value, both: [&[Value]; 2], identity: &ItemIdentity) -> Option<usize> {
    let is_only =
        |list: &[Value]| list.iter().filter(|other| identity.merge_keys_equal(other, item)).count() == 1;
    let exact = list.iter().position(|other| identity.all_keys_equal(other, item));
    exact.or_else(|| {
        let by_merge_key = list.iter().position(|other| identity.merge_keys_equal(other, item));
        by_merge_key.filter(|_| both.into_iter().all(is_only))
    })
}

fn has_shared_key(list: &[Value], identity: &ItemIdentity) -> bool {
    list.iter()
        .enumerate()
        .any(|(index, item)| list[..index].iter().any(|other| identity.merge_keys_equal(other, item)))
}

/// The patch that sets the values of `current` and removes those that only `last_applied` has.
fn difference(last_applied: Option<&Map<String, Value>>, current: &Map<String, Value>) -> Map<String, Value> {
    let removed = last_applied.into_iter().flat_map(Map::keys).filter(|field| !current.contains_key(*field));
    let mut patch: Map<String, Value> = removed.map(|field| (field.clone(), Value::Null)).collect();
    for (field, value) in current {
        let last_applied =
            last_applied.and_then(|last_applied| last_applied.get(field)).and_then(Value::as_object);
        let value = match value {
            Value::Object(current) => Value::Object(difference(last_applied, current)),
            other => other.clone(),
        };
        patch.insert(field.clone(), value);
    }
    patch
}

/// Deletes all items with the merge key of `deletion`. If several items share the key, those that
/// `changes` names by all keys are kept, and as many as `element_order` still contains.
pub(super) fn delete(
    list: &mut Vec<Value>,
    deletion: &Value,
    changes: &[Value],
    element_order: Option<&[Value]>,
    identity: &ItemIdentity,
) {
    let is_target = |item: &Value| identity.refers_to(deletion, item);
    let present = list.iter().filter(|item| is_target(item)).count();
    if present < 2 || !identity.shares_merge_keys() {
        list.retain(|item| !is_target(item));
        return;
    }
    let is_kept = |item: &Value| changes.iter().any(|change| identity.refers_by_all_keys(change, item));
    let added = changes.iter().filter(|change| {
        is_target(change) && !list.iter().any(|item| identity.refers_by_all_keys(change, item))
    });
    let ordered_count = element_order.map_or(0, |element_order| {
        element_order.iter().filter(|reference| identity.merge_keys_equal(reference, deletion)).count()
    });
    let mut surplus = present.saturating_sub(ordered_count.saturating_sub(added.count()));
    list.retain(|item| {
        let is_deleted = surplus > 0 && is_target(item) && !is_kept(item);
        surplus -= usize::from(is_deleted);
        !is_deleted
    });
}
