//! Decides when a workload sleeps: it has no pods while nobody uses it, and the next use wakes it.
//!
//! ```text
//!            no use for `sleep-after`             a proxy reports a use
//!   Awake ─────────────────────────────► Asleep ───────────────────────► Waking
//!     ▲                                                                    │
//!     └────────────────────────────── the leader ──────────────────────────┘
//! ```
//!
//! The leader, the other masters and the proxies share this state. The names of its annotations and conditions are in
//! `xebec-model`, and the terms of the proxies' reports in `xebec-service-routes`.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.
//!
//! # Invariants
//!
//! - Any master records a use, but only the leader leaves `Waking`. It does so after all deletions that it has begun,
//!   so a waiting client is never sent to a pod that is about to be deleted.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use xebec_apimachinery::object::Object;
use xebec_model::sleep_names::{ASLEEP, SLEEP_AFTER};
use xebec_model::{Condition, ConditionStatus, condition, object};
use xebec_service_routes::waking::REPORT_INTERVAL;

/// How long the pods run on after they have left their Services. A stored time has whole seconds, so it may be one
/// second less.
pub const DRAIN_TIME: Duration = Duration::from_secs(4);

const WAKING: &str = "Waking";
const MAX_RECORD_INTERVAL: Duration = Duration::from_secs(30);

/// Whether a workload sleeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SleepState {
    /// It runs as any other.
    Awake {
        /// When a use was last recorded.
        used_at: Timestamp,
    },
    /// Its pods get no new connections, and end after a moment. Its controller rests, so its status keeps its counts.
    Asleep {
        /// When it fell asleep.
        since: Timestamp,
    },
    /// Like `Asleep`, but a client wants it.
    Waking,
}

impl SleepState {
    /// `None` for a workload that the leader has not seen with [`SLEEP_AFTER`].
    #[must_use]
    pub fn find(workload: &Object) -> Option<Self> {
        let stored = condition::find(workload, ASLEEP)?;
        let time = condition::LAST_TRANSITION_TIME.find(stored).unwrap_or_default();
        Some(if !condition::STATUS.is(stored, ConditionStatus::True) {
            Self::Awake { used_at: time }
        } else if condition::REASON.get(stored) == WAKING {
            Self::Waking
        } else {
            Self::Asleep { since: time }
        })
    }

    /// Puts this state into a workload's status.
    pub fn write_to(self, workload: &mut Object) {
        let mut entry = condition::get(workload, ASLEEP).clone();
        let (is_asleep, reason, message, time) = match self {
            Self::Awake { used_at } => {
                (false, "Awake", "It was in use at the time of this condition.", Some(used_at))
            }
            Self::Asleep { since } => {
                (true, "Unused", "It has no pods until the next connection.", Some(since))
            }
            Self::Waking => (true, WAKING, "A connection waits for it.", None),
        };
        condition::TYPE.set(&mut entry, ASLEEP);
        condition::STATUS.set(&mut entry, ConditionStatus::from(is_asleep));
        condition::REASON.set(&mut entry, reason);
        condition::MESSAGE.set(&mut entry, message);
        if let Some(time) = time {
            condition::LAST_TRANSITION_TIME.set(&mut entry, time);
        }
        let is_own = |stored: &&mut Condition| condition::TYPE.get(stored) == ASLEEP;
        let stored = object::status::CONDITIONS.items_mut(workload).find(is_own);
        match stored {
            Some(stored) => *stored = entry,
            None => object::status::CONDITIONS.push(workload, entry),
        }
    }

    /// The state after a use, if that is worth a write.
    #[must_use]
    pub fn after_use(self, sleep_after: Duration, now: Timestamp) -> Option<Self> {
        match self {
            Self::Awake { used_at } => {
                let is_stale = now.duration_since(used_at).unsigned_abs() >= record_interval(sleep_after);
                is_stale.then_some(Self::Awake { used_at: now })
            }
            Self::Asleep { .. } => Some(Self::Waking),
            Self::Waking => None,
        }
    }
}

/// The time in a workload's annotation, if it is valid.
#[must_use]
pub fn sleep_after(workload: &Object) -> Option<Duration> {
    parse_sleep_after(workload.annotation(SLEEP_AFTER)?).ok()
}

/// Reads the value of [`SLEEP_AFTER`].
///
/// # Errors
/// What the value must be.
pub fn parse_sleep_after(text: &str) -> Result<Duration, &'static str> {
    let allowed = SignedDuration::from_secs(1)..=SignedDuration::from_hours(24 * 365);
    match text.parse::<SignedDuration>() {
        Ok(time) if allowed.contains(&time) => Ok(time.unsigned_abs()),
        _ => Err("must be a time from 1s to 8760h, such as 90s, 15m or 1h30m"),
    }
}

/// How long after its last recorded use a workload has surely been unused for `sleep_after`.
#[must_use]
pub fn unused_time(sleep_after: Duration) -> Duration {
    sleep_after + record_interval(sleep_after) + REPORT_INTERVAL
}

/// How old the recorded use of a busy workload may get. Each record is a write to the store.
fn record_interval(sleep_after: Duration) -> Duration {
    (sleep_after / 20).clamp(REPORT_INTERVAL, MAX_RECORD_INTERVAL)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_needs_a_unit_and_has_bounds() {
        let seconds = |text| parse_sleep_after(text).ok().map(|time| time.as_secs());
        assert_eq!(["1s", "15m", "1h30m", "8760h"].map(seconds), [1, 900, 5400, 31_536_000].map(Some));
        assert_eq!(["", "15", "0s", "500ms", "-5m", "1d", "8761h", "never"].map(seconds), [None; 8]);
    }

    #[test]
    fn a_busy_workload_is_written_once_in_an_interval() {
        let at = |second| Timestamp::from_second(second).expect("in range");
        let after_use = |state: SleepState, second| state.after_use(Duration::from_secs(900), at(second));
        let awake = SleepState::Awake { used_at: at(100) };
        assert_eq!(after_use(awake, 129), None);
        assert_eq!(after_use(awake, 130), Some(SleepState::Awake { used_at: at(130) }));
        assert_eq!(after_use(SleepState::Asleep { since: at(100) }, 100), Some(SleepState::Waking));
        assert_eq!(after_use(SleepState::Waking, 999), None);
    }
}
