//! When each node was last heard from, by any master. Kept in memory on every master; only the leader's
//! view is complete and used. Heartbeats cost no writes.
//!
//! Times are monotonic. With the time of day, a leader whose clock jumps forward would declare every
//! node dead, and one whose clock jumps back would take a dead node for alive.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use tokio::time::Instant;

use super::heartbeat_pace::HeartbeatPace;
use super::reception::{HeartbeatReception, MAX_SILENCE};
use super::returned_nodes::ReturnedNodes;

/// A node that was silent for this long counts as never heard, so that the names of deleted nodes go.
const MEMORY: Duration = Duration::from_secs(24 * 3600);
/// Masters report every second. After this long, a report is missing.
const REPORT_OVERDUE: Duration = Duration::from_millis(1500);
/// How long a master's last report stands in for missing ones. Its nodes need that time to move to another master.
const REPORT_LIFETIME: Duration = Duration::from_secs(4);

/// When each node was last heard from.
#[derive(Default)]
pub(crate) struct NodeLiveness {
    nodes: Mutex<HashMap<String, Instant>>,
    returned_nodes: Arc<ReturnedNodes>,
    reception: Mutex<HeartbeatReception>,
    /// The last report of each other master, by Raft id.
    reports: Mutex<HashMap<u64, SessionReport>>,
    /// See [`HeartbeatPace::allowance`].
    allowance_seconds: AtomicU64,
}

struct SessionReport {
    received_at: Instant,
    heartbeat_ages: BTreeMap<String, Duration>,
}

impl NodeLiveness {
    /// Must be called every second. The allowance shrinks slowly, because the agents learn of a faster pace only later.
    pub(crate) fn follow_pace(&self, pace: HeartbeatPace) {
        let shrunk = self.allowance().as_secs().saturating_sub(1);
        self.allowance_seconds.store(shrunk.max(pace.allowance().as_secs()), Ordering::Relaxed);
    }

    /// The part of a node's silence that the pace of heartbeats explains.
    pub(crate) fn allowance(&self) -> Duration {
        Duration::from_secs(self.allowance_seconds.load(Ordering::Relaxed))
    }

    /// Records the ages of the last heartbeats that another master has received.
    pub(crate) fn record_report(&self, master: u64, heartbeat_ages: BTreeMap<String, Duration>) {
        self.record_heartbeats(&heartbeat_ages);
        self.reports().insert(master, SessionReport { received_at: Instant::now(), heartbeat_ages });
    }

    /// Records the ages of several nodes' last heartbeats.
    pub(crate) fn record_heartbeats(&self, ages: &BTreeMap<String, Duration>) {
        ages.iter().for_each(|(node, age)| self.record_heartbeat(node, *age));
    }

    /// A master's silence says nothing about its nodes.
    fn repeat_last_reports(&self) {
        let mut reports = self.reports();
        reports.retain(|_, report| report.received_at.elapsed() <= REPORT_LIFETIME);
        for report in reports.values().filter(|report| report.received_at.elapsed() > REPORT_OVERDUE) {
            self.record_heartbeats(&report.heartbeat_ages);
        }
    }

    /// Records that a node was heard from `age` ago.
    pub(crate) fn record_heartbeat(&self, node: &str, age: Duration) {
        // Ignore an age that is too large to represent.
        let Some(received_at) = Instant::now().checked_sub(age) else { return };
        self.reception().record_heartbeat(received_at);
        let mut nodes = self.nodes();
        let previous = match nodes.get_mut(node) {
            Some(heard_at) => Some(std::mem::replace(heard_at, received_at.max(*heard_at))),
            None => nodes.insert(node.to_owned(), received_at),
        };
        let max_silence = MAX_SILENCE + self.allowance();
        if previous.is_none_or(|previous| received_at.saturating_duration_since(previous) > max_silence) {
            self.returned_nodes.add(node);
            self.reception().record_return(Instant::now());
        }
    }

    /// The silent or unknown nodes that were heard from.
    #[must_use]
    pub(crate) fn returned_nodes(&self) -> Arc<ReturnedNodes> {
        self.returned_nodes.clone()
    }

    /// The time since a node was last heard from, less the allowance. `None` if it never was.
    #[must_use]
    pub(crate) fn silence(&self, node: &str) -> Option<Duration> {
        self.nodes().get(node).map(|heard_at| heard_at.elapsed().saturating_sub(self.allowance()))
    }

    /// Records that this master runs. Must be called every second.
    pub(crate) fn record_tick(&self) {
        self.repeat_last_reports();
        let now = Instant::now();
        self.nodes().retain(|_, heard_at| now.duration_since(*heard_at) < MEMORY);
        let Some(stall) = self.reception().record_tick(now) else { return };
        tracing::warn!(?stall, "this master was stalled: check the host's CPU, memory and disk");
    }

    /// Since when this master could hear heartbeats without a break, not counting the allowance.
    pub(crate) fn listening_since(&self) -> Instant {
        let now = Instant::now();
        now.min(self.reception().unbroken_since(now) + self.allowance())
    }

    fn reception(&self) -> MutexGuard<'_, HeartbeatReception> {
        self.reception.lock().expect("lock is not poisoned")
    }

    fn reports(&self) -> MutexGuard<'_, HashMap<u64, SessionReport>> {
        self.reports.lock().expect("lock is not poisoned")
    }

    fn nodes(&self) -> MutexGuard<'_, HashMap<String, Instant>> {
        self.nodes.lock().expect("lock is not poisoned")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;

    #[tokio::test(start_paused = true)]
    async fn the_nodes_of_a_silent_master_get_time_to_move() {
        let liveness = NodeLiveness::default();
        liveness.record_report(2, [("moving".to_owned(), Duration::ZERO)].into());
        liveness.record_report(3, [("dead".to_owned(), Duration::ZERO)].into());
        for _ in 0..7 {
            tokio::time::advance(Duration::from_secs(1)).await;
            liveness.record_tick();
            liveness.record_report(3, BTreeMap::new());
        }
        let seconds = ["moving", "dead"].map(|node| liveness.silence(node).expect("heard").as_secs());
        assert_eq!(seconds, [3, 7]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_pace_excuses_silence_also_while_the_agents_speed_up() {
        let liveness = NodeLiveness::default();
        liveness.record_heartbeat("n1", Duration::ZERO);
        let mut silences = Vec::new();
        for nodes in [1_500, 1_500, 1_500, 1_500, 1_500, 500, 500] {
            tokio::time::advance(Duration::from_secs(1)).await;
            liveness.follow_pace(HeartbeatPace::for_nodes(nodes));
            liveness.record_tick();
            let silence = liveness.silence("n1").expect("heard");
            assert_eq!(liveness.listening_since().elapsed(), silence, "a new leader waits as long");
            silences.push(silence.as_secs());
        }
        assert_eq!(silences, [0, 0, 0, 0, 1, 3, 5]);
    }

    // Only the monotonic clock is paused, so this also shows that the wall clock is not used.
    #[tokio::test(start_paused = true)]
    async fn only_a_silent_node_counts_as_returned() {
        let liveness = NodeLiveness::default();
        let returned_nodes = liveness.returned_nodes();
        let has_returned = || returned_nodes.take().now_or_never() == Some(["n1".to_owned()].into());
        let silence = |node: &str| liveness.silence(node).map(|silence| silence.as_secs());
        liveness.record_heartbeat("n1", Duration::from_secs(9));
        assert!(has_returned(), "first heartbeat");
        liveness.record_heartbeat("n1", Duration::from_secs(8));
        assert!(!has_returned(), "regular heartbeat");
        liveness.record_heartbeat("n1", Duration::ZERO);
        assert!(has_returned(), "heartbeat after a silence");
        liveness.record_heartbeat("n1", Duration::from_secs(5));
        assert_eq!(silence("n1"), Some(0), "an older report is ignored");
        tokio::time::advance(Duration::from_secs(7)).await;
        assert_eq!((silence("n1"), silence("n2")), (Some(7), None));
        liveness.record_heartbeat("n1", Duration::MAX);
        assert_eq!(silence("n1"), Some(7), "an impossible age is ignored");
        tokio::time::advance(MEMORY).await;
        liveness.record_tick();
        assert_eq!(silence("n1"), None);
    }
}
