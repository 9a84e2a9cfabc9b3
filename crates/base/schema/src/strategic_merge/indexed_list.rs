//! A list whose items are found by their merge key, so that a merge takes linear time.
//!
//! Items are related only if their merge keys are equal. Every search therefore looks at the few that
//! share one.

use std::borrow::Borrow;
use std::collections::HashMap;

use xebec_json::Value;

use super::PatchError;
use super::item_identity::ItemIdentity;

/// How many items may share a merge key. Those are compared with each other.
const MAX_ITEMS_PER_KEY: usize = 32;

/// Owned or borrowed items. An item keeps its position when others are removed.
pub(super) struct IndexedList<'i, T> {
    pub(super) identity: &'i ItemIdentity,
    items: Vec<Option<T>>,
    positions: HashMap<Value, Vec<usize>>,
}

/// An index of borrowed items.
pub(super) type ListIndex<'a> = IndexedList<'a, &'a Value>;

impl<'i, T: Borrow<Value>> IndexedList<'i, T> {
    pub(super) fn new(
        identity: &'i ItemIdentity,
        items: impl IntoIterator<Item = T>,
    ) -> Result<Self, PatchError> {
        let mut list = Self { identity, items: Vec::new(), positions: HashMap::new() };
        items.into_iter().try_for_each(|item| list.push(item))?;
        Ok(list)
    }

    pub(super) fn push(&mut self, item: T) -> Result<(), PatchError> {
        if let Some(key) = self.identity.merge_key(item.borrow()) {
            let positions = self.positions.entry(key.clone()).or_default();
            positions.retain(|position| self.items[*position].is_some());
            if positions.len() == MAX_ITEMS_PER_KEY {
                return Err(PatchError::new(format!(
                    "more than {MAX_ITEMS_PER_KEY} items have the merge key {key}: \
                     remove the duplicates, or use a JSON patch"
                )));
            }
            positions.push(self.items.len());
        }
        self.items.push(Some(item));
        Ok(())
    }

    /// The item at a position. A change must keep its merge key.
    pub(super) fn get_mut(&mut self, position: usize) -> Option<&mut T> {
        self.items[position].as_mut()
    }

    pub(super) fn get(&self, position: usize) -> Option<&T> {
        self.items[position].as_ref()
    }

    pub(super) fn remove(&mut self, position: usize) -> Option<T> {
        self.items[position].take()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Value> {
        self.items.iter().flatten().map(<T as Borrow<Value>>::borrow)
    }

    pub(super) fn into_items(self) -> impl Iterator<Item = T> {
        self.items.into_iter().flatten()
    }

    /// The items with the merge key of `item`, in order and with their positions.
    pub(super) fn with_merge_key(&self, item: &Value) -> impl Iterator<Item = (usize, &Value)> {
        let positions = self.identity.merge_key(item).and_then(|key| self.positions.get(key));
        let found = |position: &usize| Some((*position, <T as Borrow<Value>>::borrow(self.get(*position)?)));
        positions.into_iter().flatten().filter_map(found)
    }

    /// The position of the first item with the merge key of `item` that passes a test.
    pub(super) fn position(&self, item: &Value, test: impl Fn(&Value) -> bool) -> Option<usize> {
        self.with_merge_key(item).find(|(_, other)| test(other)).map(|(position, _)| position)
    }

    /// The position of the first item that equals `item` in all keys.
    pub(super) fn exact(&self, item: &Value) -> Option<usize> {
        self.position(item, |other| self.identity.all_keys_equal(other, item))
    }

    /// Like [`Self::exact`], or else the first item with that merge key if `is_unambiguous`.
    pub(super) fn closest(&self, item: &Value, is_unambiguous: impl FnOnce() -> bool) -> Option<usize> {
        if let Some(exact) = self.exact(item) {
            return Some(exact);
        }
        let first = self.position(item, |_| true)?;
        is_unambiguous().then_some(first)
    }

    /// The position of the first reference in this list that refers to `item`.
    pub(super) fn reference_to(&self, item: &Value) -> Option<usize> {
        self.position(item, |reference| self.identity.refers_to(reference, item))
    }

    /// How many items have the merge key of `item`.
    pub(super) fn count(&self, item: &Value) -> usize {
        self.with_merge_key(item).count()
    }

    pub(super) fn has_shared_key(&self) -> bool {
        self.iter().any(|item| self.count(item) > 1)
    }
}
