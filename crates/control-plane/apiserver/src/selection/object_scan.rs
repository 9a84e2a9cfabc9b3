//! Reads the matching objects of one state in batches, in the requested version.

use std::sync::Arc;

use xebec_apimachinery::error::ApiError;
use xebec_kinds::resource::Resource;
use xebec_state::{ObjectEntry, State};

use super::object_filter::ObjectFilter;
use super::take_batch;
use crate::ServedKinds;
use crate::store::codec;

/// A position in the objects of a state. It holds no copy of them.
pub(crate) struct ObjectScan {
    state: Arc<State>,
    /// The namespace and name of the last object that was examined.
    after: Option<(String, String)>,
    has_started: bool,
}

/// An object that a scan found.
pub(crate) struct ScannedObject<'a> {
    pub(crate) namespace: &'a str,
    pub(crate) name: &'a str,
    pub(crate) entry: ObjectEntry,
}

impl ObjectScan {
    /// A scan from the first object, or from the one after a namespace and name.
    pub(crate) fn new(state: Arc<State>, after: Option<(String, String)>) -> Self {
        Self { state, after, has_started: false }
    }

    pub(crate) fn revision(&self) -> u64 {
        self.state.revision()
    }

    /// The matches among the next objects, which may be none. `None` at the end.
    pub(crate) async fn next_batch<'a>(
        &'a mut self,
        kinds: &ServedKinds,
        filter: &'a ObjectFilter,
    ) -> Result<Option<Vec<ScannedObject<'a>>>, ApiError> {
        let is_later_batch = std::mem::replace(&mut self.has_started, true);
        let mut batch = self.next_candidates(filter);
        if batch.is_empty() {
            return Ok(None);
        }
        if is_later_batch {
            tokio::task::yield_now().await;
        }
        let row = &filter.target.row;
        let mut entries = needing_conversion(row, batch.iter_mut().map(|object| &mut object.entry));
        convert_entries(kinds, row, &mut entries).await?;
        let mut matches = Vec::with_capacity(batch.len());
        for object in batch {
            if filter.matches(&object.entry)? && filter.is_named(object.namespace, object.name) {
                matches.push(object);
            }
        }
        Ok(Some(matches))
    }

    fn next_candidates<'a>(&'a mut self, filter: &'a ObjectFilter) -> Vec<ScannedObject<'a>> {
        let after = self.after.as_ref().map(|(namespace, name)| (namespace.as_str(), name.as_str()));
        let state = &self.state;
        let resource = &filter.resource;
        let namespace = if filter.target.row.namespaced { filter.namespace() } else { Some("") };
        let objects: Box<dyn Iterator<Item = _>> = match (namespace.zip(filter.name()), filter.node()) {
            (Some(only), _) if after.is_some_and(|after| after >= only) => Box::new(std::iter::empty()),
            (Some(only), _) => Box::new(state.find(resource, only).into_iter()),
            (None, Some(node)) => Box::new(state.pods_on(node, after)),
            (None, None) => state.list_labeled(resource, filter.namespace(), &filter.stored_labels(), after),
        };
        let candidates = objects
            .filter(|(namespace, name, _)| filter.matches_key(namespace, name))
            .map(|(namespace, name, entry)| ScannedObject { namespace, name, entry: entry.clone() });
        let batch = take_batch(candidates, |object| object.entry.value.len());
        if let Some(last) = batch.last() {
            self.after = Some((last.namespace.to_owned(), last.name.to_owned()));
        }
        batch
    }
}

/// The entries that cannot be served as `row` in their stored form.
pub(crate) fn needing_conversion<'a>(
    row: &Resource,
    entries: impl Iterator<Item = &'a mut ObjectEntry>,
) -> Vec<&'a mut ObjectEntry> {
    entries.filter(|entry| !row.serves_stored_bytes(&entry.value, entry.revision)).collect()
}

/// Replaces the values of entries by those in the version of `row`.
pub(crate) async fn convert_entries(
    kinds: &ServedKinds,
    row: &Resource,
    entries: &mut [&mut ObjectEntry],
) -> Result<(), ApiError> {
    if entries.is_empty() {
        return Ok(());
    }
    let stored = entries.iter().map(|entry| codec::decode_lossy(entry)).collect();
    // Every open watch would hold the room for a webhook's call.
    let converted = Box::pin(kinds.convert(row, stored)).await?;
    for (entry, object) in entries.iter_mut().zip(converted) {
        entry.value = codec::encode(&object);
    }
    Ok(())
}
