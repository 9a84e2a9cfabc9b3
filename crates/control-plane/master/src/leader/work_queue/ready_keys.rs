//! The keys that are ready, with one line for each namespace. The namespace that has used the least time goes
//! next, so neither many keys nor slow ones hold up the other namespaces.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use xebec_controllers::ObjectKey;

/// A key that belongs to a namespace, or to `""`.
pub(crate) trait NamespacedKey {
    fn namespace(&self) -> &str;
}

impl NamespacedKey for ObjectKey {
    fn namespace(&self) -> &str {
        &self.namespace
    }
}

/// The time that a namespace has used, then the order of arrival.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct NamespaceTurn {
    used: Duration,
    arrival: u64,
}

pub(super) struct ReadyKeys<K> {
    /// The namespaces with keys that are ready or running.
    lines: BTreeMap<String, NamespaceLine<K>>,
    /// Those with keys that are ready.
    turns: BTreeMap<NamespaceTurn, String>,
    /// The time used by the namespace that had the last turn. A namespace that was idle starts with this
    /// value, so that it gains no advantage from having been idle.
    current: Duration,
    arrivals: u64,
}

struct NamespaceLine<K> {
    keys: VecDeque<K>,
    running: usize,
    turn: NamespaceTurn,
}

impl<K: NamespacedKey> ReadyKeys<K> {
    pub(super) fn new() -> Self {
        Self { lines: BTreeMap::new(), turns: BTreeMap::new(), current: Duration::ZERO, arrivals: 0 }
    }

    pub(super) fn push(&mut self, key: K) {
        let namespace = key.namespace().to_owned();
        self.change(&namespace, |line| line.keys.push_back(key));
    }

    /// Takes the next key of a namespace that may start one. Call [`Self::finish`] for it.
    pub(super) fn pop(&mut self, may_start: impl Fn(&str) -> bool) -> Option<K> {
        let (NamespaceTurn { used, .. }, namespace) =
            self.turns.iter().find(|(_, namespace)| may_start(namespace))?;
        let namespace = namespace.clone();
        self.current = self.current.max(*used);
        self.change(&namespace, |line| {
            line.running += 1;
            line.keys.pop_front()
        })
    }

    pub(super) fn charge(&mut self, namespace: &str, time: Duration) {
        self.change(namespace, |line| line.turn.used += time);
    }

    pub(super) fn finish(&mut self, namespace: &str) {
        self.change(namespace, |line| line.running -= 1);
    }

    /// Changes a line and keeps its turn in step.
    fn change<T>(&mut self, namespace: &str, change: impl FnOnce(&mut NamespaceLine<K>) -> T) -> T {
        let (name, mut line) = self.lines.remove_entry(namespace).unwrap_or_else(|| {
            (
                namespace.to_owned(),
                NamespaceLine { keys: VecDeque::new(), running: 0, turn: NamespaceTurn::default() },
            )
        });
        let waiting = line.keys.len();
        let queued_name = self.turns.remove(&line.turn);
        let result = change(&mut line);
        // A namespace keeps its place while it only gets more keys.
        if waiting == 0 || line.keys.len() < waiting {
            self.arrivals += 1;
            line.turn = NamespaceTurn { used: line.turn.used.max(self.current), arrival: self.arrivals };
        }
        if !line.keys.is_empty() {
            self.turns.insert(line.turn, queued_name.unwrap_or_else(|| name.clone()));
        }
        if !line.keys.is_empty() || line.running > 0 {
            self.lines.insert(name, line);
        }
        result
    }
}
