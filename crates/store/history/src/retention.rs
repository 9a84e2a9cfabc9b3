//! Decides what the history forgets: what has expired, and then the oldest changes of whoever has the most.
//!
//! The namespaces share the room, and within each its objects. Nobody below an equal share loses anything, and
//! what those leave unused goes to the others. Only when the shares would be too small to hold a few versions do
//! the oldest changes go, whoever made them.

use std::collections::{BTreeMap, HashMap};

use crate::index::{HistoryIndex, IndexEntry, RecordId};
use crate::record::RecordScope;

const MIN_SHARE_BYTES: u64 = 64 << 10;

/// A gap to record before anything is forgotten.
pub struct PlannedGap<L> {
    /// The newest of the records that it stands for.
    pub last: IndexEntry<L>,
    /// Its scope.
    pub scope: RecordScope,
    /// The latest time of those records.
    pub time_ms: i64,
}

/// The records to forget, and the gaps that they leave.
pub struct EvictionPlan<L> {
    /// Empty if everything stays.
    pub gaps: Vec<PlannedGap<L>>,
    forgotten: Vec<RecordId>,
}

/// Whose share a record counts against, by the hashes of the index.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum ShareOwner {
    /// The record is a gap of the whole that is being shared out.
    Nobody,
    Namespace(u64),
    Object {
        resource: u64,
        name: u64,
    },
}

impl<L: Copy> EvictionPlan<L> {
    /// Keeps about `bytes`, and nothing from before `oldest_ms`.
    #[must_use]
    pub fn new(index: &HistoryIndex<L>, bytes: u64, oldest_ms: i64) -> Self {
        let is_cluster_gap = |entry: &IndexEntry<L>| entry.scope == RecordScope::Cluster;
        let newest_gap = index.newest_cluster_gap();
        // Drop the cluster-wide gaps that the newest one covers.
        let (repeated, entries): (Vec<&IndexEntry<L>>, Vec<_>) = index.entries.iter().partition(|it| {
            is_cluster_gap(it)
                && newest_gap.is_some_and(|gap| it.revision < gap.revision && it.time_ms <= gap.time_ms)
        });
        let mut plan =
            Self { gaps: Vec::new(), forgotten: repeated.into_iter().map(IndexEntry::id).collect() };
        let (expired, current): (Vec<&IndexEntry<L>>, _) =
            entries.into_iter().partition(|it| it.time_ms < oldest_ms);
        if !expired.iter().all(|entry| is_cluster_gap(entry)) {
            plan.forget(&expired, RecordScope::Cluster);
        }
        plan.fit(current, bytes, RecordScope::Cluster);
        plan.forgotten.sort_unstable();
        plan
    }

    /// Whether this record goes.
    #[must_use]
    pub fn forgets(&self, entry: &IndexEntry<L>) -> bool {
        self.forgotten.binary_search(&entry.id()).is_ok()
    }

    /// Returns what stays of the entries of one object, one namespace or the cluster.
    fn fit<'a>(
        &mut self,
        mut entries: Vec<&'a IndexEntry<L>>,
        bytes: u64,
        scope: RecordScope,
    ) -> Vec<&'a IndexEntry<L>> {
        if total_bytes(&entries) > bytes && scope > RecordScope::Object {
            entries = self.share_out(entries, bytes, scope);
        }
        let mut kept_bytes = 0;
        let newest_excess = entries.iter().rposition(|entry| {
            kept_bytes += entry.charged_bytes();
            kept_bytes > bytes
        });
        let kept = entries.split_off(newest_excess.map_or(0, |position| position + 1));
        self.forget(&entries, scope);
        kept
    }

    /// Cuts each namespace of the cluster, or each object of a namespace, to its share.
    fn share_out<'a>(
        &mut self,
        entries: Vec<&'a IndexEntry<L>>,
        bytes: u64,
        scope: RecordScope,
    ) -> Vec<&'a IndexEntry<L>> {
        let is_cluster = scope == RecordScope::Cluster;
        let narrower = if is_cluster { RecordScope::Namespace } else { RecordScope::Object };
        let owner = |it: &IndexEntry<L>| {
            if it.scope == scope {
                ShareOwner::Nobody
            } else if is_cluster {
                ShareOwner::Namespace(it.namespace)
            } else {
                ShareOwner::Object { resource: it.resource, name: it.name }
            }
        };
        let mut sizes = HashMap::<_, u64>::new();
        for entry in &entries {
            *sizes.entry(owner(entry)).or_default() += entry.charged_bytes();
        }
        let room = bytes.saturating_sub(sizes.remove(&ShareOwner::Nobody).unwrap_or(0));
        let share = fair_share(sizes.values().copied().collect(), room).max(MIN_SHARE_BYTES);
        let mut large: BTreeMap<_, _> = sizes
            .into_iter()
            .filter(|(_, size)| *size > share)
            .map(|(owner, _)| (owner, Vec::new()))
            .collect();
        let mut kept = Vec::new();
        for entry in entries {
            match large.get_mut(&owner(entry)) {
                Some(group) => group.push(entry),
                None => kept.push(entry),
            }
        }
        for group in large.into_values() {
            kept.extend(self.fit(group, share, narrower));
        }
        // The stable sort only has to merge the groups.
        kept.sort_by_key(|entry| entry.id());
        kept
    }

    /// Replaces these entries with one gap of `scope`.
    fn forget(&mut self, entries: &[&IndexEntry<L>], scope: RecordScope) {
        // The new gap takes the revision of the newest record of a narrower scope. At the revision of an existing gap
        // of this scope it would count as a duplicate, and its later time would be lost.
        let Some(last) = entries.iter().rfind(|entry| entry.scope < scope) else { return };
        let covered = entries.iter().filter(|entry| entry.id() <= last.id());
        let time_ms = covered.clone().fold(last.time_ms, |latest, entry| latest.max(entry.time_ms));
        self.gaps.push(PlannedGap { last: **last, scope, time_ms });
        self.forgotten.extend(covered.map(|entry| entry.id()));
    }
}

fn total_bytes<L>(entries: &[&IndexEntry<L>]) -> u64 {
    entries.iter().map(|entry| entry.charged_bytes()).sum()
}

/// The largest share for which all sizes, each cut down to that share, fit into `room` together.
fn fair_share(mut sizes: Vec<u64>, mut room: u64) -> u64 {
    sizes.sort_unstable();
    for (waiting, size) in (1..=sizes.len() as u64).rev().zip(sizes) {
        if size > room / waiting {
            return room / waiting;
        }
        room -= size;
    }
    u64::MAX
}

#[cfg(test)]
mod tests;
