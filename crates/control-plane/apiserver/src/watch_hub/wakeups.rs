//! Decides when watchers with unread events are woken.
//!
//! A write to a socket costs far more than one more event in it. So after many watchers of one scope were woken,
//! its events gather for a time that grows with their number. Other scopes do not wait for that, and neither does
//! an event after a quiet time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::Instant;

const PAUSE_PER_WATCHER: Duration = Duration::from_micros(200);
/// Shorter pauses are skipped.
const MIN_PAUSE: Duration = Duration::from_millis(4);
const MAX_PAUSE: Duration = Duration::from_secs(1);

/// The watchers that wait to be woken, by the hash of their scope.
#[derive(Default)]
pub(super) struct PendingWakeups {
    waiting: BTreeMap<u64, Vec<Arc<Notify>>>,
    paused_until: BTreeMap<u64, Instant>,
}

impl PendingWakeups {
    pub(super) fn add(&mut self, scope: u64, wakeup: Arc<Notify>) {
        self.waiting.entry(scope).or_default().push(wakeup);
    }

    /// The watchers to wake now, and when the next ones are due.
    pub(super) fn take_due(&mut self, now: Instant) -> (Vec<Arc<Notify>>, Option<Instant>) {
        self.paused_until.retain(|_, until| now < *until);
        let mut due = Vec::new();
        self.waiting.retain(|scope, watchers| {
            if self.paused_until.contains_key(scope) {
                return true;
            }
            self.paused_until.extend(pause_after(watchers.len()).map(|pause| (*scope, now + pause)));
            due.append(watchers);
            false
        });
        (due, self.waiting.keys().filter_map(|scope| self.paused_until.get(scope)).min().copied())
    }
}

fn pause_after(woken: usize) -> Option<Duration> {
    let pause = PAUSE_PER_WATCHER.saturating_mul(u32::try_from(woken).unwrap_or(u32::MAX));
    (pause >= MIN_PAUSE).then(|| pause.min(MAX_PAUSE))
}
