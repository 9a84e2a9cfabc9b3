//! Who loses changes when the history is full, and that no loss goes unnoticed.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use crate::*;

#[derive(Default)]
struct History {
    records: Vec<HistoryRecord>,
    index: HistoryIndex<usize>,
}

impl History {
    fn add(&mut self, record: HistoryRecord, kib: u32) {
        self.index.extend(vec![self.index.entry(&record, kib << 10, self.records.len())]);
        self.records.push(record);
    }

    /// Its time is its revision.
    fn change(&mut self, namespace: impl ToString, name: impl ToString, kib: u32) {
        let namespace = namespace.to_string();
        let name = name.to_string();
        let revision = self.records.len() as u64 + 1;
        let mut record = HistoryRecord { revision, namespace, name, ..Default::default() };
        record.author.time_ms = revision.cast_signed();
        self.add(record, kib);
    }

    fn evict(&mut self, kib: u64, oldest_ms: i64) {
        let plan = EvictionPlan::new(&self.index, kib << 10, oldest_ms);
        for gap in &plan.gaps {
            self.add(self.records[gap.last.location].clone().into_gap(gap.scope, gap.time_ms), 0);
        }
        self.index.retain(|entry| !plan.forgets(entry));
    }

    /// The changes and the gaps that a reader of one object finds.
    fn count(&self, namespace: &str, name: &str, from: u64) -> [usize; 2] {
        [RecordSelection::Changes, RecordSelection::Gaps].map(|selection| {
            let namespace = Some(namespace.into());
            let name = Some(name.into());
            let first = self.index.select(&HistoryQuery {
                selection,
                namespace,
                name,
                ..HistoryQuery::copy(from..u64::MAX)
            });
            let pages =
                std::iter::successors(Some(first), |(_, next)| Some(self.index.select(next.as_ref()?)));
            pages.map(|(page, _)| page.len()).sum()
        })
    }
}

#[test]
fn a_busy_object_or_namespace_loses_only_its_own_changes() {
    let mut history = History::default();
    history.change("quiet", "old", 500);
    history.change("shop", "old", 100);
    for number in 0..5000 {
        history.change("shop", "busy", 2);
        history.change("flood", number, 2);
        if number % 1000 == 999 {
            history.evict(4500, 0);
        }
    }
    let objects = [("quiet", "old"), ("shop", "old"), ("shop", "busy"), ("flood", "0"), ("flood", "4999")];
    assert_eq!(
        objects.map(|(namespace, name)| history.count(namespace, name, 0)),
        [[1, 0], [1, 0], [950, 1], [0, 1], [1, 1]]
    );
}

#[test]
fn expired_changes_leave_one_gap() {
    let mut history = History::default();
    (0..10).for_each(|_| history.change("shop", "web", 1));
    for (oldest_ms, expected) in [(1, [10, 0]), (4, [7, 1]), (4, [7, 1]), (99, [0, 1])] {
        history.evict(100, oldest_ms);
        assert_eq!(history.count("shop", "web", 0), expected);
    }
}

#[test]
fn the_newest_gap_of_everything_replaces_those_that_it_covers() {
    let mut history = History::default();
    for (revision, time_ms) in [(1, 10), (2, 90), (3, 30), (4, 40)] {
        history.add(HistoryRecord::cluster_gap(revision, time_ms), 0);
    }
    history.evict(100, 0);
    assert_eq!(Vec::from_iter(history.index.entries.iter().map(|entry| entry.revision)), [2, 4]);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, rng_seed: RngSeed::Fixed(1), ..Default::default() })]

    #[test]
    fn the_rest_fits_and_each_forgotten_change_is_in_a_gap(
        rounds in prop::collection::vec((prop::collection::vec((0..6, 0..6, 1..90_u32), 0..80), 100..3000_u64, 0..60_i64), 1..5),
    ) {
        let mut history = History::default();
        for (changes, kib, oldest_ms) in rounds {
            changes.into_iter().for_each(|(namespace, name, kib)| history.change(namespace, name, kib));
            history.evict(kib, oldest_ms);
            prop_assert!(history.index.entries.iter().map(|entry| u64::from(entry.bytes)).sum::<u64>() <= kib << 10);
        }
        for record in history.records.iter().filter(|it| it.scope() == RecordScope::Change) {
            prop_assert!(history.index.contains(record) || history.count(&record.namespace, &record.name, record.revision)[1] > 0);
        }
    }
}
