//! List items that share a merge key, such as port 53 over TCP and UDP.
//!
//! `kubectl` identifies items by the merge key alone and pairs items with the same key by position.
//! Its patches are therefore ambiguous: they turn one port into the other, or delete "port 53".
//! Kubernetes then drops ports that the manifest contains.
//!
//! Here the manifest decides, which `kubectl apply` sends along. Without a manifest, an item is
//! kept if the patch names it by all its keys, and as many items are kept as the order of the list
//! names.

use xebec_json::{Map, Value};

use super::indexed_list::{IndexedList, ListIndex};
use super::manifest::{ManifestItems, ManifestValues};
use super::merge_schema::MergeSchema;
use super::{PatchError, maps};

/// Merges a list with shared merge keys by its manifests. `None` if no merge key is shared, or there is
/// no manifest that belongs to this patch.
pub(super) fn merge_manifest(
    old: &IndexedList<'_, Value>,
    element_order: Option<&[Value]>,
    ManifestItems { previous, current }: &ManifestItems<'_>,
    schema: MergeSchema,
) -> Result<Option<Vec<Value>>, PatchError> {
    let identity = old.identity;
    let matches_patch = |element_order: &[Value]| {
        let requested = element_order.iter().map(|reference| identity.merge_key(reference));
        requested.clone().all(|key| key.is_some())
            && requested.eq(current.iter().map(|item| identity.merge_key(item)))
    };
    if !identity.shares_merge_keys()
        || !element_order.is_some_and(matches_patch)
        || !(old.has_shared_key() || previous.has_shared_key() || current.has_shared_key())
    {
        return Ok(None);
    }

    let mut rest = IndexedList::new(identity, old.iter().cloned())?;
    let mut merged = Vec::new();
    for item in current.iter() {
        // The merge key alone pairs two items only if each is the only one with it.
        let is_only = current.count(item) == 1;
        let last_applied = previous.closest(item, || is_only && previous.count(item) == 1);
        let last_applied = last_applied.and_then(|position| previous.get(position)?.as_object());
        let live = rest.closest(item, || is_only && old.count(item) == 1);
        merged.push(match (live.and_then(|position| rest.remove(position)), item) {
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
    merged.extend(rest.into_items().filter(|item| previous.exact(item).is_none()));
    Ok(Some(merged))
}

/// The patch that sets the values of `current` and removes those that only `last_applied` has.
fn difference(last_applied: Option<&Map>, current: &Map) -> Map {
    let removed = last_applied.into_iter().flat_map(Map::keys).filter(|field| !current.contains_key(field));
    let mut patch: Map = removed.map(|field| (field.clone(), Value::Null)).collect();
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
    list: &mut IndexedList<'_, Value>,
    deletion: &Value,
    changes: &ListIndex<'_>,
    element_order: Option<&ListIndex<'_>>,
) {
    let identity = list.identity;
    let is_target = |(_, item): &(usize, &Value)| identity.refers_to(deletion, item);
    let mut targets: Vec<_> = list.with_merge_key(deletion).filter(is_target).collect();
    if targets.len() > 1 && identity.shares_merge_keys() {
        let is_added = |(_, change): &(usize, &Value)| {
            list.position(change, |item| identity.refers_by_all_keys(change, item)).is_none()
        };
        let added = changes.with_merge_key(deletion).filter(is_target).filter(is_added).count();
        let ordered = element_order.map_or(0, |element_order| element_order.count(deletion));
        let surplus = targets.len().saturating_sub(ordered.saturating_sub(added));
        targets.retain(|(_, item)| {
            changes.position(item, |change| identity.refers_by_all_keys(change, item)).is_none()
        });
        targets.truncate(surplus);
    }
    let positions: Vec<usize> = targets.into_iter().map(|(position, _)| position).collect();
    for position in positions {
        list.remove(position);
    }
}
