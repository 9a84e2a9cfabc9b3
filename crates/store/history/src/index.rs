//! Finds records without reading them. This is all of the history that a master keeps in memory.
//!
//! An entry has hashes in place of names, so its size is fixed. Their key is random, so no tenant can choose a
//! name that passes for another one.

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, RandomState};
use std::ops::Range;

use crate::query::{HistoryQuery, Moment, RecordSelection};
use crate::record::{HistoryRecord, RecordScope};

/// A smaller record counts as this large, which bounds the number of entries.
const MIN_CHARGED_BYTES: u32 = 1 << 10;
/// A page ends with the revision that reaches this size.
const PAGE_BYTES: u64 = 1 << 20;

/// What the index knows of a record. `L` says where it is.
#[derive(Clone, Copy, Debug)]
pub struct IndexEntry<L> {
    /// The revision of the record.
    pub revision: u64,
    pub(crate) scope: RecordScope,
    has_sealed_secret: bool,
    pub(crate) time_ms: i64,
    pub(crate) resource: u64,
    pub(crate) namespace: u64,
    pub(crate) name: u64,
    /// The stored size.
    pub bytes: u32,
    /// Where it is stored.
    pub location: L,
}

/// What identifies a record, and orders the index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RecordId {
    revision: u64,
    scope: RecordScope,
}

impl<L> IndexEntry<L> {
    pub(crate) fn id(&self) -> RecordId {
        RecordId { revision: self.revision, scope: self.scope }
    }

    pub(crate) fn charged_bytes(&self) -> u64 {
        self.bytes.max(MIN_CHARGED_BYTES).into()
    }

    fn is_after(&self, moment: Moment) -> bool {
        match moment {
            Moment::Time(time) => self.time_ms > time.as_millisecond(),
            Moment::Revision(revision) => self.revision > revision,
        }
    }
}

/// The entries of all records, by revision.
#[derive(Default)]
pub struct HistoryIndex<L> {
    pub(crate) entries: Vec<IndexEntry<L>>,
    hasher: RandomState,
    charged_bytes: u64,
    /// The revision of the newest cluster-wide gap.
    newest_gap: Option<u64>,
}

impl<L> HistoryIndex<L> {
    /// Makes an entry for [`Self::extend`].
    pub fn entry(&self, record: &HistoryRecord, bytes: u32, location: L) -> IndexEntry<L> {
        IndexEntry {
            revision: record.revision,
            scope: record.scope(),
            has_sealed_secret: !record.author.sealed_secret.is_empty(),
            time_ms: record.author.time_ms,
            resource: self.hash(&record.resource),
            namespace: self.hash(&record.namespace),
            name: self.hash(&record.name),
            bytes,
            location,
        }
    }

    /// Adds entries in any order.
    pub fn extend(&mut self, entries: Vec<IndexEntry<L>>) {
        let last_known = self.entries.len().saturating_sub(1);
        self.charged_bytes += entries.iter().map(IndexEntry::charged_bytes).sum::<u64>();
        self.newest_gap = self.newest_gap.max(newest_gap_among(&entries));
        self.entries.extend(entries);
        if !self.entries[last_known..].is_sorted_by(|one, next| one.id() < next.id()) {
            self.entries.sort_by_key(IndexEntry::id);
            let mut previous = None;
            self.retain(|entry| previous.replace(entry.id()) != Some(entry.id()));
        }
    }

    /// Puts an entry in the place of the one for the same record.
    pub fn replace(&mut self, entry: IndexEntry<L>) {
        if let Ok(position) = self.entries.binary_search_by_key(&entry.id(), IndexEntry::id) {
            self.charged_bytes += entry.charged_bytes();
            self.charged_bytes -= std::mem::replace(&mut self.entries[position], entry).charged_bytes();
        }
    }

    /// The entries of the records from before `time_ms` that have a sealed Secret.
    pub fn sealed_before(&self, time_ms: i64) -> impl Iterator<Item = &IndexEntry<L>> {
        self.entries.iter().filter(move |entry| entry.has_sealed_secret && entry.time_ms < time_ms)
    }

    /// Removes the entries that `keep` refuses.
    pub fn retain(&mut self, keep: impl FnMut(&IndexEntry<L>) -> bool) {
        self.entries.retain(keep);
        self.newest_gap = newest_gap_among(&self.entries);
        self.charged_bytes = self.entries.iter().map(IndexEntry::charged_bytes).sum();
    }

    /// Whether a record is known.
    #[must_use]
    pub fn contains(&self, record: &HistoryRecord) -> bool {
        let id = RecordId { revision: record.revision, scope: record.scope() };
        self.entries.last().is_some_and(|last| id <= last.id())
            && self.entries.binary_search_by_key(&id, IndexEntry::id).is_ok()
    }

    /// The revision of the newest cluster-wide gap, or 0. Changes of any object may be missing up to it.
    #[must_use]
    pub fn complete_after(&self) -> u64 {
        self.newest_gap.unwrap_or(0)
    }

    pub(crate) fn newest_cluster_gap(&self) -> Option<&IndexEntry<L>> {
        let id = RecordId { revision: self.newest_gap?, scope: RecordScope::Cluster };
        self.entries.get(self.entries.binary_search_by_key(&id, IndexEntry::id).ok()?)
    }

    /// The size that counts against the limit.
    #[must_use]
    pub fn charged_bytes(&self) -> u64 {
        self.charged_bytes
    }

    /// All entries, for a caller that moves records.
    pub fn entries_mut(&mut self) -> impl Iterator<Item = &mut IndexEntry<L>> {
        self.entries.iter_mut()
    }

    /// The entries of one page, and the query for the next.
    #[must_use]
    pub fn select(&self, query: &HistoryQuery) -> (Vec<&IndexEntry<L>>, Option<HistoryQuery>) {
        let Range { start, end } = query.revisions;
        let position = |revision| self.entries.partition_point(|entry| entry.revision < revision);
        let mut matches =
            self.entries[position(start.min(end))..position(end)].iter().filter(self.matcher(query));
        let is_forward = query.selection == RecordSelection::Copy;
        let mut page = Vec::<&IndexEntry<L>>::new();
        let mut bytes = 0;
        while let Some(entry) = if is_forward { matches.next() } else { matches.next_back() } {
            if let Some(last) = page.last()
                && bytes >= PAGE_BYTES
                && last.revision != entry.revision
            {
                let revisions = if is_forward { last.revision + 1..end } else { start..last.revision };
                return (page, Some(HistoryQuery { revisions, ..query.clone() }));
            }
            bytes += entry.charged_bytes();
            page.push(entry);
        }
        (page, None)
    }

    fn matcher(&self, query: &HistoryQuery) -> impl Fn(&&IndexEntry<L>) -> bool {
        let [namespace, name] = [&query.namespace, &query.name].map(|text| Some(self.hash(text.as_ref()?)));
        let resources: Option<BTreeSet<u64>> =
            query.resources.as_ref().map(|names| names.iter().map(|name| self.hash(name)).collect());
        move |entry| {
            let has_type = match query.selection {
                RecordSelection::Changes => entry.scope == RecordScope::Change,
                RecordSelection::Gaps => entry.scope != RecordScope::Change,
                RecordSelection::Copy => true,
            };
            let has_namespace = || namespace.is_none_or(|it| it == entry.namespace);
            let has_object = || {
                name.is_none_or(|it| it == entry.name)
                    && resources.as_ref().is_none_or(|it| it.contains(&entry.resource))
            };
            let is_concerned = || match entry.scope {
                RecordScope::Cluster => true,
                RecordScope::Namespace => has_namespace(),
                RecordScope::Object | RecordScope::Change => has_namespace() && has_object(),
            };
            has_type && query.after.is_none_or(|moment| entry.is_after(moment)) && is_concerned()
        }
    }

    fn hash(&self, text: &str) -> u64 {
        self.hasher.hash_one(text)
    }
}

fn newest_gap_among<L>(entries: &[IndexEntry<L>]) -> Option<u64> {
    entries.iter().filter(|entry| entry.scope == RecordScope::Cluster).map(|gap| gap.revision).max()
}
