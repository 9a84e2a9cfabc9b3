//! The state and its read operations.

use std::ops::Bound;

use bytes::Bytes;
use imbl::OrdMap;
use smol_str::SmolStr;

use crate::Key;
use crate::event_ring::{Compacted, Event, EventKind, EventRing};
use crate::label_index::LabelIndex;
use crate::node_index::NodeIndex;

/// What an object takes beside its key and value, in bytes.
const OBJECT_OVERHEAD_BYTES: usize = 64;

/// Namespace and name, the order of lists.
pub(crate) type NamespacedName = (SmolStr, SmolStr);

/// The replicated state. Clones share memory, and a clone never changes.
#[derive(Clone, Debug, Default)]
pub struct State {
    pub(crate) objects: OrdMap<SmolStr, OrdMap<NamespacedName, ObjectEntry>>,
    pub(crate) by_node: NodeIndex,
    pub(crate) by_label: LabelIndex,
    pub(crate) rings: OrdMap<SmolStr, EventRing>,
    pub(crate) revision: u64,
    pub(crate) hash: u64,
    pub(crate) object_bytes: u64,
    /// The newest revision without known events, from when the state was loaded.
    pub(crate) floor: u64,
}

/// A stored object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectEntry {
    /// Canonical JSON without `metadata.resourceVersion`.
    pub value: Bytes,
    /// The revision of its last change, which is its `resourceVersion`.
    pub revision: u64,
}

impl State {
    /// The revision of the last change. 0 for an empty state.
    #[must_use]
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// A hash of all objects and their revisions. It does not depend on the history, and is updated
    /// in O(1).
    #[must_use]
    pub fn hash(&self) -> u64 {
        self.hash
    }

    /// Returns an object.
    #[must_use]
    pub fn get(&self, key: &Key) -> Option<&ObjectEntry> {
        self.objects.get(&key.resource)?.get(&(key.namespace.clone(), key.name.clone()))
    }

    /// Returns the object with a namespace and name, in the form of a list's item.
    #[must_use]
    pub fn find(
        &self,
        resource: &str,
        (namespace, name): (&str, &str),
    ) -> Option<(&SmolStr, &SmolStr, &ObjectEntry)> {
        let (key, entry) = self.objects.get(resource)?.get_key_value(&(namespace.into(), name.into()))?;
        Some((&key.0, &key.1, entry))
    }

    /// Lists the objects of a resource, ordered by namespace and name. With a namespace only the
    /// objects in it.
    pub fn list<'a>(
        &'a self,
        resource: &str,
        namespace: Option<&'a str>,
    ) -> impl Iterator<Item = (&'a SmolStr, &'a SmolStr, &'a ObjectEntry)> + use<'a> {
        self.list_after(resource, namespace, None)
    }

    /// Like [`State::list`], beginning after the object `after`.
    pub fn list_after<'a>(
        &'a self,
        resource: &str,
        namespace: Option<&'a str>,
        after: Option<(&str, &str)>,
    ) -> impl Iterator<Item = (&'a SmolStr, &'a SmolStr, &'a ObjectEntry)> + use<'a> {
        let from = list_start(namespace, after);
        let objects = self.objects.get(resource);
        objects
            .into_iter()
            .flat_map(move |objects| objects.range::<_, NamespacedName>((from.clone(), Bound::Unbounded)))
            .take_while(move |((found, _), _)| namespace.is_none_or(|expected| **found == *expected))
            .map(|((namespace, name), entry)| (namespace, name, entry))
    }

    /// The number of objects of a resource.
    #[must_use]
    pub fn count(&self, resource: &str) -> usize {
        self.objects.get(resource).map_or(0, OrdMap::len)
    }

    /// The number of objects of all resources.
    #[must_use]
    pub fn object_count(&self) -> usize {
        self.objects.values().map(OrdMap::len).sum()
    }

    /// The size of all objects, each as [`State::size_of`] counts it.
    #[must_use]
    pub fn object_bytes(&self) -> u64 {
        self.object_bytes
    }

    /// The size of all events, with the values before and after each.
    #[must_use]
    pub fn event_bytes(&self) -> u64 {
        self.rings.values().map(|ring| ring.bytes as u64).sum()
    }

    /// The size of an object with this value, in bytes.
    #[must_use]
    pub fn size_of(key: &Key, value: &[u8]) -> u64 {
        (key.resource.len() + key.namespace.len() + key.name.len() + value.len() + OBJECT_OVERHEAD_BYTES)
            as u64
    }

    /// All resources with objects.
    pub fn resources(&self) -> impl Iterator<Item = &SmolStr> {
        self.objects.keys()
    }

    /// The revision of the last change to a resource, or at which the state was loaded. While it
    /// stays the same, so do the resource's objects.
    #[must_use]
    pub fn changed_at(&self, resource: &str) -> u64 {
        self.rings.get(resource).and_then(EventRing::last_revision).unwrap_or(self.floor)
    }

    /// The resources that changed after a revision, including those that have no objects now.
    ///
    /// # Errors
    /// [`Compacted`] if the state was loaded after `revision`.
    pub fn changed_resources(&self, revision: u64) -> Result<impl Iterator<Item = &SmolStr>, Compacted> {
        if revision < self.floor {
            return Err(Compacted { floor: self.floor });
        }
        Ok(self.rings.keys().filter(move |resource| self.changed_at(resource) > revision))
    }

    /// The events of a resource after a revision, oldest first.
    ///
    /// # Errors
    /// [`Compacted`] if events after `revision` were dropped. The caller must list again.
    pub fn events<'a>(
        &'a self,
        resource: &str,
        revision: u64,
    ) -> Result<impl Iterator<Item = &'a Event> + use<'a>, Compacted> {
        if revision < self.floor {
            return Err(Compacted { floor: self.floor });
        }
        let events = self.rings.get(resource).map(|ring| ring.events_after(revision)).transpose()?;
        Ok(events.into_iter().flatten())
    }

    /// A copy of [`State::events`].
    ///
    /// # Errors
    /// [`Compacted`] if events after `revision` were dropped.
    pub fn events_after(&self, resource: &str, revision: u64) -> Result<Vec<Event>, Compacted> {
        Ok(self.events(resource, revision)?.cloned().collect())
    }

    /// Restores the objects of one resource as of an earlier revision. `events` are all of its events
    /// since then, oldest first. Other resources, the rings and the hash keep their present values.
    #[must_use]
    pub fn reverted<'a>(&self, events: impl DoubleEndedIterator<Item = &'a Event>, revision: u64) -> Self {
        let mut past = self.clone();
        for event in events.rev() {
            let before = ObjectEntry { value: event.previous.clone(), revision: event.previous_revision };
            match event.kind {
                EventKind::Added => past.remove_entry(&event.key),
                EventKind::Modified | EventKind::Deleted => past.insert_entry(&event.key, before),
            };
        }
        past.revision = revision.min(self.revision);
        past
    }

    /// Stores and indexes an object. Returns its earlier version.
    pub(crate) fn insert_entry(&mut self, key: &Key, entry: ObjectEntry) -> Option<ObjectEntry> {
        let value = entry.value.clone();
        let objects = self.objects.entry(key.resource.clone()).or_default();
        let old = objects.insert((key.namespace.clone(), key.name.clone()), entry);
        self.update_indexes(key, old.as_ref().map(|old| &*old.value), Some(&value));
        self.object_bytes += Self::size_of(key, &value);
        self.object_bytes -= old.as_ref().map_or(0, |old| Self::size_of(key, &old.value));
        old
    }

    /// Removes an object, also from the indexes.
    pub(crate) fn remove_entry(&mut self, key: &Key) -> Option<ObjectEntry> {
        let objects = self.objects.get_mut(&key.resource)?;
        let old = objects.remove(&(key.namespace.clone(), key.name.clone()))?;
        if objects.is_empty() {
            self.objects.remove(&key.resource);
        }
        self.update_indexes(key, Some(&old.value), None);
        self.object_bytes -= Self::size_of(key, &old.value);
        Some(old)
    }

    fn update_indexes(&mut self, key: &Key, old: Option<&[u8]>, new: Option<&[u8]>) {
        self.by_node.update(key, old, new);
        self.by_label.update(key, old, new);
    }
}

pub(crate) fn list_start(namespace: Option<&str>, after: Option<(&str, &str)>) -> Bound<NamespacedName> {
    match after {
        Some((namespace, name)) => Bound::Excluded((namespace.into(), name.into())),
        None => Bound::Included((namespace.unwrap_or_default().into(), "".into())),
    }
}
