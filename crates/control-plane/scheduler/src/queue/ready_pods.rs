//! The pods that can be tried now. Higher priorities go first, then nominated pods. Among equals the namespaces
//! take turns, each with its oldest pod, so that the backlog of one does not hold up the others.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::{QueuePosition, queue_position};
use crate::{NamespacedName, PodInfo};

/// The priority of a namespace's first pod, whether it lacks a nomination, and when the namespace lined up.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct NamespaceTurn {
    priority: Reverse<i64>,
    lacks_nomination: bool,
    arrival: u64,
}

#[derive(Debug, Default)]
pub(super) struct ReadyPods {
    lines: BTreeMap<String, NamespaceLine>,
    turns: BTreeMap<NamespaceTurn, NamespacedName>,
    arrivals: u64,
    count: usize,
}

#[derive(Debug)]
struct NamespaceLine {
    pods: BTreeSet<QueuePosition>,
    arrival: u64,
}

impl ReadyPods {
    pub(super) fn len(&self) -> usize {
        self.count
    }

    #[cfg(test)]
    pub(super) fn is_empty(&self) -> bool {
        self.count == 0 && self.lines.is_empty() && self.turns.is_empty()
    }

    pub(super) fn insert(&mut self, pod: &PodInfo) -> bool {
        self.change(&pod.namespace, |line| line.pods.insert(queue_position(pod)))
    }

    pub(super) fn remove(&mut self, pod: &PodInfo) -> bool {
        self.change(&pod.namespace, |line| line.pods.remove(&queue_position(pod)))
    }

    /// Names the next pod, and sends its namespace to the back.
    pub(super) fn take_turn(&mut self) -> Option<NamespacedName> {
        let key = self.turns.first_key_value()?.1.clone();
        let arrival = self.next_arrival();
        self.change(&key.namespace, |line| line.arrival = arrival);
        Some(key)
    }

    fn next_arrival(&mut self) -> u64 {
        self.arrivals += 1;
        self.arrivals
    }

    /// Changes a line and keeps its turn in step.
    fn change<T>(&mut self, namespace: &str, change: impl FnOnce(&mut NamespaceLine) -> T) -> T {
        let (name, mut line) = self.lines.remove_entry(namespace).unwrap_or_else(|| {
            (namespace.to_owned(), NamespaceLine { pods: BTreeSet::new(), arrival: self.next_arrival() })
        });
        if let Some((turn, _)) = line.head() {
            self.turns.remove(&turn);
        }
        self.count -= line.pods.len();
        let result = change(&mut line);
        self.count += line.pods.len();
        if let Some((turn, key)) = line.head() {
            self.turns.insert(turn, key.clone());
            self.lines.insert(name, line);
        }
        result
    }
}

impl NamespaceLine {
    fn head(&self) -> Option<(NamespaceTurn, &NamespacedName)> {
        let &QueuePosition { priority, lacks_nomination, ref pod, .. } = self.pods.first()?;
        Some((NamespaceTurn { priority, lacks_nomination, arrival: self.arrival }, pod))
    }
}
