//! Decides which events are sent. A repeated event updates the count of the existing one, and each pod has a
//! rate limit. Pure.

use std::collections::BTreeMap;

use jiff::Timestamp;

use super::AgentEvent;

/// The limits of Kubernetes for each pod: a burst, then one event in five minutes.
const BURST: f64 = 25.0;
const REFILL_PER_SECOND: f64 = 1.0 / 300.0;
/// The number of events to remember. The least recent one is dropped first.
const MAX_REMEMBERED: usize = 2048;

/// How to send an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum SendAction {
    /// Create a new event.
    Create,
    /// Update the count of an existing event.
    UpdateCount(SentEvent),
    /// Do not send it: the pod exceeds its rate limit.
    Drop,
}

/// An event that the API has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SentEvent {
    pub(super) name: String,
    pub(super) count: u64,
    last_seen: Timestamp,
}

struct TokenBucket {
    tokens: f64,
    at: Timestamp,
}

/// Events with the same key are repetitions.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct EventKey {
    pod_uid: String,
    field_path: String,
    reason: &'static str,
    message: String,
}

#[derive(Default)]
pub(super) struct EventCorrelator {
    sent: BTreeMap<EventKey, SentEvent>,
    buckets: BTreeMap<String, TokenBucket>,
    last_number: i128,
}

fn key(event: &AgentEvent) -> EventKey {
    EventKey {
        pod_uid: event.uid.clone(),
        field_path: event.field_path.clone(),
        reason: event.reason,
        message: event.message.clone(),
    }
}

impl EventCorrelator {
    pub(super) fn admit(&mut self, event: &AgentEvent) -> SendAction {
        if !self.take_token(&event.uid, event.at) {
            return SendAction::Drop;
        }
        match self.sent.get_mut(&key(event)) {
            Some(sent) => {
                sent.count += 1;
                sent.last_seen = event.at;
                SendAction::UpdateCount(sent.clone())
            }
            None => SendAction::Create,
        }
    }

    /// The name of a new event. It rises with time, because kubectl lists events of one second by name.
    pub(super) fn next_name(&mut self, event: &AgentEvent) -> String {
        self.last_number = event.at.as_nanosecond().max(self.last_number + 1);
        format!("{}.{:016x}", event.name, self.last_number)
    }

    /// Records that the API has created an event under this name.
    pub(super) fn record_created(&mut self, event: &AgentEvent, name: &str) {
        self.sent.insert(key(event), SentEvent { name: name.to_owned(), count: 1, last_seen: event.at });
        if self.sent.len() > MAX_REMEMBERED {
            let oldest = self.sent.iter().min_by_key(|(_, sent)| sent.last_seen).map(|(key, _)| key.clone());
            self.sent.remove(&oldest.expect("the map is not empty"));
        }
    }

    pub(super) fn forget(&mut self, event: &AgentEvent) {
        self.sent.remove(&key(event));
    }

    /// Takes a token from a pod's bucket. Returns `false` if it is empty.
    fn take_token(&mut self, uid: &str, now: Timestamp) -> bool {
        let refilled = |bucket: &TokenBucket| {
            let elapsed = now.duration_since(bucket.at).as_secs_f64().max(0.0);
            (bucket.tokens + elapsed * REFILL_PER_SECOND).min(BURST)
        };
        if self.buckets.len() > MAX_REMEMBERED {
            self.buckets.retain(|_, bucket| refilled(bucket) < BURST);
        }
        let tokens = self.buckets.get(uid).map_or(BURST, refilled);
        let has_token = tokens >= 1.0;
        let tokens = if has_token { tokens - 1.0 } else { tokens };
        self.buckets.insert(uid.to_owned(), TokenBucket { tokens, at: now });
        has_token
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(pod: &str, message: &str, second: i64) -> AgentEvent {
        AgentEvent {
            namespace: "default".into(),
            name: pod.into(),
            uid: pod.into(),
            field_path: String::new(),
            warning: true,
            reason: "BackOff",
            message: message.into(),
            at: Timestamp::from_second(second).expect("a time"),
        }
    }

    #[test]
    fn repeated_event_updates_the_count() {
        let mut correlator = EventCorrelator::default();
        assert_eq!(correlator.admit(&event("a", "x", 0)), SendAction::Create);
        correlator.record_created(&event("a", "x", 0), "a.1");
        let sent_event =
            |count, second| SentEvent { name: "a.1".into(), count, last_seen: event("", "", second).at };
        assert_eq!(correlator.admit(&event("a", "x", 5)), SendAction::UpdateCount(sent_event(2, 5)));
        assert_eq!(correlator.admit(&event("a", "x", 9)), SendAction::UpdateCount(sent_event(3, 9)));
        assert_eq!(correlator.admit(&event("a", "y", 9)), SendAction::Create);
        correlator.forget(&event("a", "x", 9));
        assert_eq!(correlator.admit(&event("a", "x", 9)), SendAction::Create);
    }

    #[test]
    fn names_keep_the_order_of_events() {
        let mut correlator = EventCorrelator::default();
        let names = [1, 1, 0, 300].map(|second| correlator.next_name(&event("a", "x", second)));
        assert!(names.is_sorted_by(|earlier, later| earlier < later), "{names:?}");
    }

    #[test]
    fn events_of_a_pod_are_rate_limited() {
        let mut correlator = EventCorrelator::default();
        let mut sent_count = |pod, seconds: std::ops::Range<i64>| {
            seconds.filter(|second| correlator.admit(&event(pod, "x", *second)) != SendAction::Drop).count()
        };
        assert_eq!(sent_count("a", 0..100), 25);
        assert_eq!(sent_count("b", 0..10), 10, "each pod has its own limit");
        assert_eq!(sent_count("a", 100..930), 3);
    }
}
