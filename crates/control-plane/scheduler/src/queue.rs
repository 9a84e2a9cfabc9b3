//! The pods without a node, and when to try each. Times count from any fixed moment.
//!
//! ```text
//! new or changed ─► ready ─► in flight ─► waiting ─ an event that can help ─► backing off ─► ready
//!                                └────── a failed write ─────────────────────────┘
//! ```
//!
//! An event costs time only for the pods that wait for it.

mod ready_pods;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use xebec_apimachinery::backoff::Backoff;
use xebec_apimachinery::object::Object;

use self::ready_pods::ReadyPods;
use crate::{ClusterEvent, NamespacedName, PodInfo, PodReference, SchedulingDecision, is_pending};

/// The least times between a pod's attempts.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(25), Duration::from_secs(2));

/// The pending pods.
#[derive(Debug, Default)]
pub struct SchedulingQueue {
    pods: BTreeMap<NamespacedName, QueuedPod>,
    ready: ReadyPods,
    backing_off: BTreeSet<(Duration, NamespacedName)>,
    subscribers: BTreeMap<ClusterEvent, BTreeSet<NamespacedName>>,
}

/// Higher priorities go first, then nominated pods, then older ones.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct QueuePosition {
    priority: Reverse<i64>,
    lacks_nomination: bool,
    created: String,
    pod: NamespacedName,
}

pub(crate) fn queue_position(pod: &PodInfo) -> QueuePosition {
    QueuePosition {
        priority: Reverse(pod.priority),
        lacks_nomination: pod.nominated_node.is_empty(),
        created: pod.created.clone(),
        pod: pod.key(),
    }
}

#[derive(Debug)]
struct QueuedPod {
    info: Arc<PodInfo>,
    stage: QueueStage,
    attempts: u32,
    not_before: Duration,
    awaited: Vec<ClusterEvent>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum QueueStage {
    Ready,
    /// The pod's decision is being made or written. An event in that time is not lost.
    InFlight {
        is_woken: bool,
    },
    Waiting,
    BackingOff,
}

impl SchedulingQueue {
    /// The number of pods.
    #[must_use]
    pub fn count_pending(&self) -> usize {
        self.pods.len()
    }

    /// The number of pods that can be tried now.
    #[must_use]
    pub fn count_ready(&self) -> usize {
        self.ready.len()
    }

    /// When the next back-off ends.
    #[must_use]
    pub fn next_due(&self) -> Option<Duration> {
        self.backing_off.first().map(|(due, _)| *due)
    }

    /// Takes in the newest version of a pod, or its last one if it was deleted.
    pub fn apply(&mut self, pod: &Object, deleted: bool) {
        let key = NamespacedName::new(pod.namespace(), pod.name());
        let known = self.remove(&key).filter(|known| known.info.uid == pod.uid());
        if deleted || !is_pending(pod) {
            return;
        }
        let info = Arc::new(PodInfo::from_object(pod));
        let Some(known) = known else {
            let stage = QueueStage::Ready;
            let not_before = Duration::ZERO;
            return self.insert(QueuedPod { info, stage, attempts: 0, not_before, awaited: Vec::new() });
        };
        // The scheduler's own writes to the status are no reason to try again.
        let is_changed =
            *info != PodInfo { nominated_node: info.nominated_node.clone(), ..PodInfo::clone(&known.info) };
        self.insert(QueuedPod { info, ..known });
        if is_changed {
            self.wake_pod(&key);
        }
    }

    /// Lets the pods that wait for an event be tried again after their back-off.
    pub fn wake(&mut self, event: &ClusterEvent) {
        for key in self.subscribers.remove(event).into_iter().flatten() {
            self.wake_pod(&key);
        }
    }

    /// Lets every pod be tried again.
    pub fn wake_all(&mut self) {
        let keys: Vec<NamespacedName> = self.pods.keys().cloned().collect();
        keys.iter().for_each(|key| self.wake_pod(key));
    }

    /// Makes the pods ready whose back-off is over.
    pub fn end_backoffs(&mut self, now: Duration) {
        while let Some((_, key)) = self.backing_off.first().filter(|(due, _)| *due <= now).cloned() {
            self.change(&key, |pod| pod.stage = QueueStage::Ready);
        }
    }

    /// Takes the next pod to try. Call [`Self::record`] and later [`Self::finish`] for it.
    pub fn pop(&mut self) -> Option<Arc<PodInfo>> {
        let key = self.ready.take_turn()?;
        self.change(&key, |pod| pod.stage = QueueStage::InFlight { is_woken: false });
        self.pods.get(&key).map(|pod| pod.info.clone())
    }

    /// Notes an attempt, and the events for which the pod waits from now on.
    pub fn record(&mut self, decision: &SchedulingDecision, now: Duration) {
        self.change(&decision.pod.key(), |pod| {
            pod.awaited.clone_from(&decision.awaited);
            if !decision.outcome.only_waits() {
                pod.attempts = pod.attempts.saturating_add(1);
                pod.not_before = now + BACKOFF.wait_after(pod.attempts);
            }
        });
    }

    /// Notes that the writes for a pod have ended.
    pub fn finish(&mut self, pod: &PodReference, is_written: bool) {
        self.change(&pod.key(), |queued| match queued.stage {
            QueueStage::InFlight { is_woken } if queued.info.uid == pod.uid => {
                queued.stage = QueueStage::Waiting;
                if is_woken || !is_written {
                    queued.wake();
                }
            }
            _ => {}
        });
    }

    fn wake_pod(&mut self, key: &NamespacedName) {
        self.change(key, QueuedPod::wake);
    }

    fn change(&mut self, key: &NamespacedName, change: impl FnOnce(&mut QueuedPod)) {
        if let Some(mut pod) = self.remove(key) {
            change(&mut pod);
            self.insert(pod);
        }
    }

    fn insert(&mut self, pod: QueuedPod) {
        let key = pod.info.key();
        let is_new = match pod.stage {
            QueueStage::Ready => self.ready.insert(&pod.info),
            QueueStage::BackingOff => self.backing_off.insert((pod.not_before, key.clone())),
            QueueStage::InFlight { .. } | QueueStage::Waiting => true,
        };
        debug_assert!(is_new, "a pod is queued once");
        for event in &pod.awaited {
            self.subscribers.entry(event.clone()).or_default().insert(key.clone());
        }
        self.pods.insert(key, pod);
    }

    fn remove(&mut self, key: &NamespacedName) -> Option<QueuedPod> {
        let pod = self.pods.remove(key)?;
        let was_listed = match pod.stage {
            QueueStage::Ready => self.ready.remove(&pod.info),
            QueueStage::BackingOff => self.backing_off.remove(&(pod.not_before, key.clone())),
            QueueStage::InFlight { .. } | QueueStage::Waiting => true,
        };
        debug_assert!(was_listed, "a pod is in the list of its stage");
        for event in &pod.awaited {
            if self.subscribers.get_mut(event).is_some_and(|keys| keys.remove(key) && keys.is_empty()) {
                self.subscribers.remove(event);
            }
        }
        Some(pod)
    }
}

impl QueuedPod {
    fn wake(&mut self) {
        self.awaited.clear();
        self.stage = match self.stage {
            QueueStage::InFlight { .. } => QueueStage::InFlight { is_woken: true },
            QueueStage::Waiting | QueueStage::BackingOff => QueueStage::BackingOff,
            QueueStage::Ready => QueueStage::Ready,
        };
    }
}

#[cfg(test)]
mod tests;
