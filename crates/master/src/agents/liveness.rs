//! When each node was last heard of, by any master. Kept in memory on every master; only the leader's
//! view is complete and used. Heartbeats cost no writes.
//!
//! Times are monotonic. With the time of day, a leader whose clock jumps forward would declare every
//! node dead, and one whose clock jumps back would take a dead node for alive.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::Instant;

/// A node that was silent for longer counts as returned: three times the report interval.
const MAX_SILENCE: Duration = Duration::from_secs(3);

/// When each node was last heard of.
#[derive(Default)]
pub(crate) struct Liveness {
    nodes: Mutex<HashMap<String, Instant>>,
    returned: Arc<Notify>,
}

impl Liveness {
    /// Records that a node was heard of `age` ago.
    pub(crate) fn record_heartbeat(&self, node: &str, age: Duration) {
        // Ignore an age that is too large to represent.
        let Some(then) = Instant::now().checked_sub(age) else { return };
        let mut nodes = self.nodes();
        let before = nodes.get(node).copied();
        if before.is_none_or(|before| then.saturating_duration_since(before) > MAX_SILENCE) {
            self.returned.notify_one();
        }
        nodes.insert(node.to_owned(), before.map_or(then, |before| then.max(before)));
    }

    /// Notified when a silent or unknown node is heard of.
    #[must_use]
    pub(crate) fn returned(&self) -> Arc<Notify> {
        self.returned.clone()
    }

    /// The time since a node was last heard of, or `None` if it never was.
    #[must_use]
    pub(crate) fn silence(&self, node: &str) -> Option<Duration> {
        self.nodes().get(node).map(Instant::elapsed)
    }

    fn nodes(&self) -> MutexGuard<'_, HashMap<String, Instant>> {
        self.nodes.lock().expect("no holder of this lock panics")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;

    // With paused time: the time of day goes on as it likes, and counts for nothing.
    #[tokio::test(start_paused = true)]
    async fn only_a_silent_node_counts_as_returned() {
        let liveness = Liveness::default();
        let returned = liveness.returned();
        let told = || returned.notified().now_or_never().is_some();
        let silence = |node: &str| liveness.silence(node).map(|silence| silence.as_secs());
        liveness.record_heartbeat("n1", Duration::from_secs(9));
        assert!(told(), "it was never heard of");
        liveness.record_heartbeat("n1", Duration::from_secs(8));
        assert!(!told(), "it goes on");
        liveness.record_heartbeat("n1", Duration::ZERO);
        assert!(told(), "it was silent");
        liveness.record_heartbeat("n1", Duration::from_secs(5));
        assert_eq!(silence("n1"), Some(0), "an older report takes nothing back");
        tokio::time::advance(Duration::from_secs(7)).await;
        assert_eq!((silence("n1"), silence("n2")), (Some(7), None));
        liveness.record_heartbeat("n1", Duration::MAX);
        assert_eq!(silence("n1"), Some(7), "a report that makes no sense says nothing");
    }
}
