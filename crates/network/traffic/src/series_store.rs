//! The series of one kind on a node, within a budget of bytes.
//!
//! When the budget is used up, the namespace that holds the most loses the series that have been quiet the longest. So
//! a tenant that invents names or ports pushes out only its own.

use std::collections::BTreeMap;

use crate::keys::SeriesKey;
use crate::series::{append, coarsen, points_after};
use crate::{KEPT_SECONDS, PeriodAmount, Series, SeriesPoint};

/// What a series takes beside its points: a key with names of the usual length, and its place in the map.
const SERIES_OVERHEAD_BYTES: usize = 384;
/// The room for new points that a series keeps, so that it is not moved at each of them.
const SPARE_POINTS: usize = 4;

pub(crate) struct SeriesStore<K, A> {
    series: BTreeMap<K, Vec<SeriesPoint<A>>>,
    budget_bytes: usize,
    /// When each namespace last lost a series.
    losses: BTreeMap<String, u32>,
}

/// The series of one namespace, while some must go.
struct OwnedSeries<'a, K> {
    bytes: usize,
    series: Vec<EvictionCandidate<'a, K>>,
}

struct EvictionCandidate<'a, K> {
    key: &'a K,
    last_at: u32,
    bytes: usize,
}

impl<K: SeriesKey, A: PeriodAmount> SeriesStore<K, A> {
    pub(crate) fn new(budget_bytes: usize) -> Self {
        Self { series: BTreeMap::new(), budget_bytes, losses: BTreeMap::new() }
    }

    /// The store may exceed its budget until the next [`Self::trim`].
    pub(crate) fn add(&mut self, key: K, now: u32, amount: A) {
        let points = self.series.entry(key).or_default();
        if points.len() == points.capacity() {
            points.reserve_exact(SPARE_POINTS);
        }
        append(points, now, amount);
    }

    /// Merges old points, and drops what has expired or does not fit.
    pub(crate) fn trim(&mut self, now: u32) {
        self.series.retain(|_, points| {
            coarsen(points, now);
            points.shrink_to(points.len() + SPARE_POINTS);
            !points.is_empty()
        });
        self.losses.retain(|_, at| now.saturating_sub(*at) < KEPT_SECONDS);
        for key in self.choose_victims() {
            self.series.remove(&key);
            self.losses.insert(key.owner().to_owned(), now);
        }
        debug_assert!(self.used_bytes() <= self.budget_bytes, "the victims make enough room");
    }

    /// The series that concern a namespace, or all for `""`, with their points after `since`.
    pub(crate) fn select(&self, namespace: &str, since: u32) -> Vec<Series<K, A>> {
        let concerned = self.series.iter().filter(|(key, _)| namespace.is_empty() || key.concerns(namespace));
        let recent = concerned.map(|(key, points)| (key, points_after(points, since)));
        recent
            .filter(|(_, points)| !points.is_empty())
            .map(|(key, points)| Series { key: key.clone(), points: points.to_vec() })
            .collect()
    }

    /// Whether a namespace, or any for `""`, has lost a series after `since`.
    pub(crate) fn has_lost(&self, namespace: &str, since: u32) -> bool {
        self.losses.iter().any(|(owner, at)| *at > since && (namespace.is_empty() || owner == namespace))
    }

    fn used_bytes(&self) -> usize {
        self.series.values().map(series_bytes).sum()
    }

    fn choose_victims(&self) -> Vec<K> {
        let mut excess = self.used_bytes().saturating_sub(self.budget_bytes);
        if excess == 0 {
            return Vec::new();
        }
        let mut by_owner = BTreeMap::new();
        for (key, points) in &self.series {
            let owned = by_owner.entry(key.owner()).or_insert(OwnedSeries { bytes: 0, series: Vec::new() });
            let bytes = series_bytes(points);
            let last_at = points.last().map_or(0, |point| point.at);
            owned.bytes += bytes;
            owned.series.push(EvictionCandidate { key, last_at, bytes });
        }
        for owned in by_owner.values_mut() {
            // The next victim is at the end. Of two that are equally recent, the one with the longer past stays.
            owned.series.sort_by_key(|candidate| std::cmp::Reverse((candidate.last_at, candidate.bytes)));
        }
        let mut victims = Vec::new();
        while excess > 0
            && let Some(largest) = by_owner.values_mut().max_by_key(|owned| owned.bytes)
            && let Some(victim) = largest.series.pop()
        {
            largest.bytes -= victim.bytes;
            excess = excess.saturating_sub(victim.bytes);
            victims.push(victim.key.clone());
        }
        victims
    }
}

fn series_bytes<A>(points: &Vec<SeriesPoint<A>>) -> usize {
    SERIES_OVERHEAD_BYTES + points.capacity() * size_of::<SeriesPoint<A>>()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{LookupKey, Tally, Workload};

    const NOW: u32 = 1_800_000_000;

    fn key(namespace: &str, name: &str) -> LookupKey {
        LookupKey {
            workload: Workload { namespace: namespace.to_owned(), ..Workload::default() },
            name: name.to_owned(),
        }
    }

    #[test]
    fn a_tenant_that_invents_names_pushes_out_only_its_own_quiet_series() {
        let mut store = SeriesStore::new(64 << 10);
        store.add(key("shop", "db"), NOW - 100, Tally::from_count(1));
        for number in 0..10_000 {
            store.add(key("noisy", &number.to_string()), NOW - 10, Tally::from_count(1));
        }
        store.add(key("noisy", "latest"), NOW, Tally::from_count(1));
        store.trim(NOW);
        assert!(store.used_bytes() <= 64 << 10);
        assert_eq!(store.select("shop", 0).len(), 1);
        assert!(store.select("noisy", 0).iter().any(|series| series.key.name == "latest"));
        assert_eq!(["shop", "noisy", ""].map(|namespace| store.has_lost(namespace, 0)), [false, true, true]);
    }

    #[test]
    fn a_quiet_day_empties_the_store() {
        let mut store = SeriesStore::new(0);
        store.add(key("shop", "db"), NOW, Tally::from_count(1));
        store.trim(NOW);
        store.budget_bytes = 1 << 20;
        store.add(key("shop", "cache"), NOW, Tally::from_count(1));
        store.trim(NOW + KEPT_SECONDS);
        assert!(store.series.is_empty() && store.losses.is_empty());
    }
}
