//! Decides when an object gets its turn. A volume has one call at a time. After a failed call an object waits,
//! however it changes meanwhile: reporting the failure is such a change. Pure: the time is an argument.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;
use xebec_apimachinery::backoff::Backoff;
use xebec_controllers::ObjectKey;
use xebec_shares::{SharePermit, SharedLimit, TenantShare};

use crate::leader::work_queue::{WorkOutcome, WorkQueue};

/// The delays after failed calls.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));
/// The number of objects that are worked on at a time. Volumes and attachments count as one more namespace.
const MAX_CONCURRENT_ATTEMPTS: usize = 64;

/// How the work on an object has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AttemptOutcome {
    /// The call has succeeded, or the object is gone.
    Done,
    /// No call was due. Earlier failures still count, as for a claim that waits for another node.
    Idle,
    /// Another writer came first. The object is read again soon.
    Stale,
    /// The call has failed, or could not be made.
    Failed,
}

/// The objects that may need work.
pub(super) struct CallQueue {
    keys: WorkQueue<ObjectKey>,
    slots: SharedLimit,
    /// The keys that are popped and not finished.
    running: BTreeMap<ObjectKey, SharePermit>,
    /// The back-off of each object whose call has failed, and the end of its last delay.
    backoffs: BTreeMap<ObjectKey, CallBackoff>,
    /// The volume of each object with a call in progress.
    calling: BTreeMap<ObjectKey, String>,
    /// Those volumes, with the objects that wait for them.
    busy_volumes: BTreeMap<String, BTreeSet<ObjectKey>>,
}

struct CallBackoff {
    waits: Backoff,
    end: Instant,
}

impl CallQueue {
    pub(super) fn new() -> Self {
        Self {
            keys: WorkQueue::new(()),
            slots: SharedLimit::new("calls to CSI drivers", MAX_CONCURRENT_ATTEMPTS, TenantShare::Half),
            running: Default::default(),
            backoffs: Default::default(),
            calling: Default::default(),
            busy_volumes: Default::default(),
        }
    }

    pub(super) fn add(&mut self, key: ObjectKey) {
        self.keys.add(key);
    }

    /// The next key of a namespace that is within its share.
    pub(super) fn pop(&mut self, now: Instant) -> Option<ObjectKey> {
        let key = self.keys.pop_where(now, |namespace| self.slots.check_room(namespace, 1).is_ok())?;
        self.running.insert(key.clone(), self.slots.adopt(&key.namespace, 1));
        Some(key)
    }

    pub(super) fn next_due(&self) -> Option<Instant> {
        self.keys.next_due()
    }

    /// Whether a popped key may call now. If not, it is finished, and returns when it may.
    pub(super) fn begin_call(&mut self, key: &ObjectKey, volume: &str, now: Instant) -> bool {
        if let Some(backoff) = self.backoffs.get(key)
            && backoff.end > now
        {
            self.release(key.clone(), WorkOutcome::Done(Some(backoff.end - now)), now);
            return false;
        }
        if let Some(waiting) = self.busy_volumes.get_mut(volume) {
            waiting.insert(key.clone());
            self.release(key.clone(), WorkOutcome::Done(None), now);
            return false;
        }
        self.busy_volumes.insert(volume.to_owned(), BTreeSet::new());
        self.calling.insert(key.clone(), volume.to_owned());
        debug_assert_eq!(self.calling.len(), self.busy_volumes.len(), "a volume has one call at a time");
        true
    }

    pub(super) fn finish(&mut self, key: ObjectKey, outcome: AttemptOutcome, now: Instant) {
        let waiting = self.calling.remove(&key).and_then(|volume| self.busy_volumes.remove(&volume));
        waiting.into_iter().flatten().for_each(|key| self.keys.add(key));
        let outcome = match outcome {
            AttemptOutcome::Done => {
                self.backoffs.remove(&key);
                WorkOutcome::Done(None)
            }
            AttemptOutcome::Idle => WorkOutcome::Done(None),
            AttemptOutcome::Stale => WorkOutcome::Failed,
            AttemptOutcome::Failed => {
                let backoff =
                    self.backoffs.entry(key.clone()).or_insert(CallBackoff { waits: BACKOFF, end: now });
                let delay = backoff.waits.next_wait();
                backoff.end = now + delay;
                WorkOutcome::Done(Some(delay))
            }
        };
        self.release(key, outcome, now);
    }

    fn release(&mut self, key: ObjectKey, outcome: WorkOutcome, now: Instant) {
        self.running.remove(&key);
        self.keys.finish(key, outcome, now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(name: &str) -> ObjectKey {
        ObjectKey::new("persistentvolumeclaims", "default", name)
    }

    fn may_call(queue: &mut CallQueue, name: &str, volume: &str, now: Instant) -> bool {
        queue.add(key(name));
        assert_eq!(queue.pop(now), Some(key(name)));
        queue.begin_call(&key(name), volume, now)
    }

    #[test]
    fn a_volume_has_one_call_at_a_time() {
        let mut queue = CallQueue::new();
        let now = Instant::now();
        assert!(may_call(&mut queue, "a", "v1", now) && may_call(&mut queue, "b", "v2", now));
        assert!(!may_call(&mut queue, "c", "v1", now));
        assert_eq!(queue.pop(now), None);
        queue.finish(key("a"), AttemptOutcome::Done, now);
        assert_eq!(queue.pop(now), Some(key("c")));
        assert!(queue.begin_call(&key("c"), "v1", now));
    }

    #[test]
    fn a_change_does_not_shorten_the_back_off() {
        let mut queue = CallQueue::new();
        let mut now = Instant::now();
        let mut delays = Vec::new();
        for _ in 0..7 {
            assert!(may_call(&mut queue, "a", "v", now));
            queue.finish(key("a"), AttemptOutcome::Failed, now);
            assert!(!may_call(&mut queue, "a", "v", now));
            let due = queue.next_due().expect("the key returns");
            delays.push((due - now).as_secs());
            now = due;
        }
        assert_eq!(delays, [1, 2, 4, 8, 16, 30, 30]);
    }

    #[test]
    fn hanging_calls_of_a_namespace_leave_room_for_others() {
        let mut queue = CallQueue::new();
        let now = Instant::now();
        (0..100).for_each(|number| queue.add(key(&number.to_string())));
        assert_eq!(std::iter::from_fn(|| queue.pop(now)).count(), 32);
        queue.finish(key("0"), AttemptOutcome::Done, now);
        assert_eq!(queue.pop(now), Some(key("32")));
        let other = ObjectKey::new("persistentvolumeclaims", "other", "a");
        queue.add(other.clone());
        assert_eq!([queue.pop(now), queue.pop(now)], [Some(other), None]);
    }
}
