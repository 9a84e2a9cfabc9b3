//! A work queue of keys. A key is queued at most once and never processed twice at a time. Failures are
//! retried with exponential back-off. Namespaces take turns. Pure: the time is an argument.

mod ready_keys;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;
use xebec_apimachinery::backoff::Backoff;

pub(crate) use self::ready_keys::NamespacedKey;
use self::ready_keys::ReadyKeys;

/// The delays after failures.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(10), Duration::from_secs(30));

/// The result of processing a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WorkOutcome {
    /// Done. With a duration, the key is processed again after it.
    Done(Option<Duration>),
    /// Failed. The key is retried after a back-off.
    Failed,
}

/// Hears what happens to the keys of a queue.
pub(crate) trait QueueObserver<K> {
    fn queued(&mut self, _key: &K) {}
    fn started(&mut self, _key: &K) {}
    fn finished(&mut self, _key: &K, _outcome: WorkOutcome) {}
}

impl<K> QueueObserver<K> for () {}

/// A queue of keys.
pub(crate) struct WorkQueue<K, O = ()> {
    observer: O,
    ready: ReadyKeys<K>,
    queued: BTreeSet<K>,
    running: BTreeSet<K>,
    /// Keys that may not start yet, and until when.
    resting: BTreeSet<K>,
    rest_ends: BTreeSet<(Instant, K)>,
    /// Keys that were added while running or resting, to be processed again.
    dirty: BTreeSet<K>,
    delayed: BTreeSet<(Instant, K)>,
    due: BTreeMap<K, Instant>,
    failures: BTreeMap<K, u32>,
}

impl<K: Clone + Ord + NamespacedKey, O: QueueObserver<K>> WorkQueue<K, O> {
    pub(crate) fn new(observer: O) -> Self {
        Self {
            observer,
            ready: ReadyKeys::new(),
            queued: BTreeSet::new(),
            running: BTreeSet::new(),
            resting: BTreeSet::new(),
            rest_ends: BTreeSet::new(),
            dirty: BTreeSet::new(),
            delayed: BTreeSet::new(),
            due: BTreeMap::new(),
            failures: BTreeMap::new(),
        }
    }

    /// Queues a key. If it is running or resting, it is queued after that.
    pub(crate) fn add(&mut self, key: K) {
        if self.running.contains(&key) || self.resting.contains(&key) {
            self.dirty.insert(key);
        } else if self.queued.insert(key.clone()) {
            self.observer.queued(&key);
            self.ready.push(key);
        }
    }

    /// Keeps a running key from starting again before this time.
    pub(crate) fn rest(&mut self, key: K, until: Instant) {
        self.resting.insert(key.clone());
        self.rest_ends.insert((until, key));
    }

    /// Takes the next key of a namespace that may start one. It counts as running until [`WorkQueue::finish`].
    pub(crate) fn pop_where(&mut self, now: Instant, may_start: impl Fn(&str) -> bool) -> Option<K> {
        while let Some((at, key)) = self.rest_ends.first().filter(|(at, _)| *at <= now).cloned() {
            self.rest_ends.remove(&(at, key.clone()));
            self.resting.remove(&key);
            if self.dirty.remove(&key) {
                self.add(key);
            }
        }
        while let Some((at, key)) = self.delayed.first().cloned().filter(|(at, _)| *at <= now) {
            self.delayed.remove(&(at, key.clone()));
            self.due.remove(&key);
            self.add(key);
        }
        let key = self.ready.pop(may_start)?;
        self.queued.remove(&key);
        // The result of this run determines the next delay.
        self.cancel_delay(&key);
        self.observer.started(&key);
        let is_new = self.running.insert(key.clone());
        debug_assert!(is_new, "a key is never processed twice at a time");
        Some(key)
    }

    /// Counts the time that a running key has taken against its namespace.
    pub(crate) fn charge(&mut self, key: &K, time: Duration) {
        self.ready.charge(key.namespace(), time);
    }

    /// Records the result of processing a key.
    pub(crate) fn finish(&mut self, key: K, outcome: WorkOutcome, now: Instant) {
        self.observer.finished(&key, outcome);
        let running = self.running.take(&key);
        let dirty = self.dirty.remove(&key);
        match outcome {
            WorkOutcome::Failed => {
                let failures = self.failures.entry(key.clone()).or_default();
                *failures = failures.saturating_add(1);
                let delay = BACKOFF.wait_after(*failures);
                self.add_at(key, now + delay);
            }
            WorkOutcome::Done(requeue_after) => {
                self.failures.remove(&key);
                if dirty {
                    self.add(key);
                } else if let Some(delay) = requeue_after {
                    self.add_at(key, now + delay);
                }
            }
        }
        // Last, so that a namespace whose key runs again keeps its used time.
        if let Some(key) = running {
            self.ready.finish(key.namespace());
        }
    }

    /// When the next delay or rest ends. Ignores keys that are ready.
    pub(crate) fn next_due(&self) -> Option<Instant> {
        self.delayed.first().into_iter().chain(self.rest_ends.first()).map(|(at, _)| *at).min()
    }

    fn add_at(&mut self, key: K, at: Instant) {
        self.cancel_delay(&key);
        self.due.insert(key.clone(), at);
        self.delayed.insert((at, key));
    }

    fn cancel_delay(&mut self, key: &K) {
        if let Some(at) = self.due.remove(key) {
            self.delayed.remove(&(at, key.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl WorkQueue<&'static str> {
        fn pop(&mut self, now: Instant) -> Option<&'static str> {
            self.pop_where(now, |_| true)
        }
    }

    /// The first letter.
    impl NamespacedKey for &str {
        fn namespace(&self) -> &str {
            &self[..1]
        }
    }

    #[test]
    fn namespaces_share_the_time() {
        let mut queue = WorkQueue::new(());
        let now = Instant::now();
        ["a1", "a2", "a3", "b1", "b2", "b3", "b4", "c1"].into_iter().for_each(|key| queue.add(key));
        let mut order = Vec::new();
        while let Some(key) = queue.pop_where(now, |namespace| namespace != "c") {
            queue.charge(&key, Duration::from_millis(if key.starts_with('a') { 25 } else { 10 }));
            queue.finish(key, WorkOutcome::Done(None), now);
            order.push(key);
        }
        assert_eq!(order, ["a1", "b1", "b2", "b3", "a2", "b4", "a3"]);
        assert_eq!((queue.pop(now), queue.pop(now)), (Some("c1"), None));
    }

    #[tokio::test(start_paused = true)]
    async fn key_is_queued_once_and_never_runs_concurrently() {
        let mut queue = WorkQueue::new(());
        let now = Instant::now();
        queue.add("a");
        queue.add("b");
        queue.add("a");
        assert_eq!((queue.pop(now), queue.pop(now), queue.pop(now)), (Some("a"), Some("b"), None));
        queue.add("a");
        assert_eq!(queue.pop(now), None, "the key is still running");
        queue.finish("a", WorkOutcome::Done(Some(Duration::from_secs(9))), now);
        assert_eq!((queue.pop(now), queue.next_due()), (Some("a"), None), "the key was added while running");
    }

    #[tokio::test(start_paused = true)]
    async fn failures_back_off_until_a_success() {
        let mut queue = WorkQueue::new(());
        queue.add("a");
        let mut delays = Vec::new();
        for _ in 0..14 {
            let now = queue.next_due().unwrap_or_else(Instant::now);
            assert_eq!(queue.pop(now), Some("a"));
            queue.finish("a", WorkOutcome::Failed, now);
            delays.push((queue.next_due().expect("key is delayed") - now).as_millis());
        }
        assert_eq!(delays, [10, 20, 40, 80, 160, 320, 640, 1280, 2560, 5120, 10_240, 20_480, 30_000, 30_000]);
        let now = queue.next_due().expect("key is delayed");
        queue.pop(now);
        queue.finish("a", WorkOutcome::Done(None), now);
        assert_eq!(queue.next_due(), None);
        queue.add("a");
        queue.pop(now);
        queue.finish("a", WorkOutcome::Failed, now);
        assert_eq!(queue.next_due(), Some(now + Duration::from_millis(10)));
    }

    #[tokio::test(start_paused = true)]
    async fn changes_during_a_rest_cost_one_run_after_it() {
        let mut queue = WorkQueue::new(());
        let now = Instant::now();
        let end = now + Duration::from_secs(1);
        queue.add("a");
        queue.pop(now);
        queue.rest("a", end);
        queue.add("a");
        queue.finish("a", WorkOutcome::Done(None), now);
        ["a", "b", "a"].into_iter().for_each(|key| queue.add(key));
        assert_eq!((queue.pop(now), queue.pop(now), queue.next_due()), (Some("b"), None, Some(end)));
        assert_eq!(queue.pop(end), Some("a"));
        queue.finish("a", WorkOutcome::Done(None), end);
        assert_eq!((queue.pop(end), queue.next_due()), (None, None));
    }

    #[tokio::test(start_paused = true)]
    async fn added_key_replaces_its_delay() {
        let mut queue = WorkQueue::new(());
        let now = Instant::now();
        queue.add("a");
        queue.pop(now);
        queue.finish("a", WorkOutcome::Done(Some(Duration::from_secs(5))), now);
        assert_eq!(queue.pop(now), None);
        queue.add("a");
        assert_eq!((queue.pop(now), queue.next_due()), (Some("a"), None));
        queue.finish("a", WorkOutcome::Done(Some(Duration::from_secs(7))), now);
        let due = now + Duration::from_secs(7);
        assert_eq!((queue.next_due(), queue.pop(due)), (Some(due), Some("a")));
    }
}
