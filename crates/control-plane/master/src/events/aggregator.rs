//! Detects series of Events that differ only in their message, such as one per pod of a large
//! ReplicaSet. They are combined into one Event, as in Kubernetes. Otherwise Events would cost as many
//! writes as the pods.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use jiff::Timestamp;
use sha2::{Digest as _, Sha256};
use xebec_controllers::EventRecord;

/// The prefix of a combined Event's message, as in Kubernetes.
pub(crate) const COMBINED_PREFIX: &str = "(combined from similar events): ";

/// The number of different messages at which Events are combined.
const AGGREGATION_THRESHOLD: usize = 10;
/// The time without a similar Event after which counting restarts.
const QUIET_SECONDS: i64 = 600;
/// The maximum number of groups in memory.
const MAX_GROUPS: usize = 4096;

/// A short hash of one or several texts.
type ShortHash = [u8; 8];

/// The Events of one recorder, grouped by everything except their message.
#[derive(Default)]
pub(crate) struct EventAggregator {
    groups: Mutex<BTreeMap<ShortHash, EventGroup>>,
}

#[derive(Default)]
struct EventGroup {
    messages: BTreeSet<ShortHash>,
    last_seen: Timestamp,
}

impl EventGroup {
    fn is_expired(&self, now: Timestamp) -> bool {
        now.as_second() - self.last_seen.as_second() > QUIET_SECONDS
    }
}

impl EventAggregator {
    /// Counts an Event, and returns whether to combine it with similar ones.
    pub(crate) fn should_aggregate(&self, event: &EventRecord, now: Timestamp) -> bool {
        let mut groups = self.groups.lock().unwrap_or_else(PoisonError::into_inner);
        let key = digest(&[&event.involved.uid, event.kind.as_str(), &event.reason, event.component]);
        if groups.len() >= MAX_GROUPS && !groups.contains_key(&key) {
            groups.retain(|_, group| !group.is_expired(now));
            if groups.len() >= MAX_GROUPS {
                groups.clear();
            }
        }
        let group = groups.entry(key).or_default();
        if group.is_expired(now) {
            group.messages.clear();
        }
        group.last_seen = now;
        if group.messages.len() < AGGREGATION_THRESHOLD {
            group.messages.insert(digest(&[&event.message]));
        }
        group.messages.len() >= AGGREGATION_THRESHOLD
    }
}

/// Hashes texts in their order.
pub(crate) fn digest(parts: &[&str]) -> ShortHash {
    let mut hash = Sha256::new();
    for part in parts {
        hash.update((part.len() as u64).to_le_bytes());
        hash.update(part.as_bytes());
    }
    let mut short = ShortHash::default();
    short.copy_from_slice(&hash.finalize()[..8]);
    short
}

#[cfg(test)]
mod tests {
    use super::*;
    use xebec_apimachinery::object::Object;
    use xebec_controllers::{EventType, InvolvedObject};

    fn event(set: &str, message: usize) -> EventRecord {
        let mut object = Object::default();
        object.set(&["metadata", "uid"], set);
        EventRecord {
            involved: InvolvedObject::from_object(&object),
            reason: "SuccessfulCreate".to_owned(),
            message: format!("Created pod: {message}"),
            kind: EventType::Normal,
            component: "test",
        }
    }

    #[test]
    fn events_are_combined_from_the_tenth_message_on() {
        let event_aggregator = EventAggregator::default();
        let now = Timestamp::UNIX_EPOCH;
        let later = now.checked_add(jiff::SignedDuration::from_secs(601)).expect("in range");
        let aggregated = |set: &str, numbers: std::ops::Range<usize>, now: Timestamp| {
            numbers
                .filter(|number| event_aggregator.should_aggregate(&event(set, *number), now))
                .collect::<Vec<_>>()
        };
        assert_eq!(aggregated("a", 0..12, now), [9, 10, 11]);
        assert_eq!(aggregated("a", 0..1, now), [0], "a repeated message is combined too");
        assert_eq!(aggregated("b", 0..9, now), [0; 0], "objects are counted separately");
        assert_eq!(aggregated("b", 0..9, now), [0; 0], "repeated messages are not counted");
        assert_eq!(aggregated("a", 20..30, later), [29]);
    }

    #[test]
    fn groups_are_bounded() {
        let event_aggregator = EventAggregator::default();
        let now = Timestamp::UNIX_EPOCH;
        for set in 0..2 * MAX_GROUPS {
            event_aggregator.should_aggregate(&event(&set.to_string(), 0), now);
        }
        assert!(event_aggregator.groups.lock().expect("lock is not poisoned").len() <= MAX_GROUPS);
    }
}
