//! Since when this master could hear heartbeats without a break. A master that was stopped or starved, or
//! that heard no node at all, must not blame a node for that silence. Nor while many nodes return: after the loss of a
//! master, thousands of them take longer to connect again than one may stay silent.

use std::time::Duration;

use tokio::time::Instant;

/// Heartbeats are collected every second. A longer gap than this means that the master did not run.
const MAX_TICK_GAP: Duration = Duration::from_secs(2);
/// A longer silence is a break: three times the report interval.
pub(super) const MAX_SILENCE: Duration = Duration::from_secs(3);

/// With this many returning nodes between two ticks, others are probably still waiting for their turn.
const RUSH_NODES: usize = 10;
/// Nodes that return again and again must not hide a lost one. So only this many ticks of a period count.
const MAX_RUSH_TICKS: u32 = 120;
const RUSH_PERIOD: Duration = Duration::from_secs(600);

/// The breaks in this master's reception of heartbeats.
pub(super) struct HeartbeatReception {
    last_tick: Instant,
    /// The latest heartbeat of any node.
    last_heartbeat: Instant,
    last_break_end: Instant,
    returned_since_tick: usize,
    /// The start of the period, and its ticks with a rush.
    rushes: Option<RushPeriod>,
}

struct RushPeriod {
    start: Instant,
    ticks: u32,
}

impl Default for HeartbeatReception {
    fn default() -> Self {
        let now = Instant::now();
        Self {
            last_tick: now,
            last_heartbeat: now,
            last_break_end: now,
            returned_since_tick: 0,
            rushes: None,
        }
    }
}

impl HeartbeatReception {
    /// Records that the master runs. Returns the length of the stall that this ends, if any.
    pub(super) fn record_tick(&mut self, now: Instant) -> Option<Duration> {
        let stall = self.stall(now);
        self.returned_since_tick = 0;
        self.last_break_end = self.unbroken_since(now);
        self.last_tick = now;
        stall
    }

    /// The first node that returns after all were silent ends a break: the others get time to follow.
    pub(super) fn record_heartbeat(&mut self, received_at: Instant) {
        if received_at.saturating_duration_since(self.last_heartbeat) > MAX_SILENCE {
            self.last_break_end = self.last_break_end.max(received_at);
        }
        self.last_heartbeat = self.last_heartbeat.max(received_at);
    }

    /// Records that a node was heard for the first time, or after a silence.
    pub(super) fn record_return(&mut self, now: Instant) {
        self.returned_since_tick += 1;
        if self.returned_since_tick != RUSH_NODES {
            return;
        }
        self.rushes.take_if(|period| now >= period.start + RUSH_PERIOD);
        let period = self.rushes.get_or_insert(RushPeriod { start: now, ticks: 0 });
        period.ticks += 1;
        if period.ticks <= MAX_RUSH_TICKS {
            self.last_break_end = now;
        }
    }

    /// After a stall, a controller may ask before the next tick.
    pub(super) fn unbroken_since(&self, now: Instant) -> Instant {
        if self.stall(now).is_some() { now } else { self.last_break_end }
    }

    fn stall(&self, now: Instant) -> Option<Duration> {
        Some(now.saturating_duration_since(self.last_tick)).filter(|gap| *gap > MAX_TICK_GAP)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rush_of_returning_nodes_is_a_break_and_a_trickle_is_not() {
        for (nodes_per_tick, break_end) in [(RUSH_NODES - 1, 0), (RUSH_NODES, 20)] {
            let mut reception = HeartbeatReception::default();
            let start = reception.last_tick;
            let at = |second| start + Duration::from_secs(second);
            for second in 1..=30 {
                reception.record_tick(at(second));
                if second <= 20 {
                    (0..nodes_per_tick).for_each(|_| reception.record_return(at(second)));
                }
            }
            assert_eq!(reception.unbroken_since(at(30)), at(break_end));
        }
    }

    #[test]
    fn stall_is_a_break_before_and_after_the_next_tick() {
        let mut reception = HeartbeatReception::default();
        let start = reception.last_tick;
        let at = |seconds| start + Duration::from_secs(seconds);
        assert_eq!(reception.record_tick(at(1)), None);
        assert_eq!(reception.unbroken_since(at(2)), start);
        assert_eq!(reception.unbroken_since(at(20)), at(20));
        assert_eq!(reception.record_tick(at(21)), Some(Duration::from_secs(20)));
        assert_eq!(reception.unbroken_since(at(22)), at(21));
    }

    #[test]
    fn nodes_that_return_for_ever_stop_being_a_break() {
        let mut reception = HeartbeatReception::default();
        let start = reception.last_tick;
        let at = |seconds| start + Duration::from_secs(seconds);
        for second in 1..=600 {
            reception.record_tick(at(second));
            (0..RUSH_NODES).for_each(|_| reception.record_return(at(second)));
            assert_eq!(reception.unbroken_since(at(second)), at(second.min(120)));
        }
    }

    #[test]
    fn short_rush_leaves_time_for_the_next() {
        let mut reception = HeartbeatReception::default();
        let start = reception.last_tick;
        let at = |seconds| start + Duration::from_secs(seconds);
        for second in 1..=310 {
            reception.record_tick(at(second));
            if second % 300 == 1 {
                (0..RUSH_NODES).for_each(|_| reception.record_return(at(second)));
            }
        }
        assert_eq!(reception.unbroken_since(at(310)), at(301));
    }

    #[test]
    fn silence_of_all_nodes_is_a_break_once_one_returns() {
        let mut reception = HeartbeatReception::default();
        let start = reception.last_tick;
        let at = |seconds| start + Duration::from_secs(seconds);
        for second in 1..30 {
            reception.record_tick(at(second));
            if !(5..20).contains(&second) {
                reception.record_heartbeat(at(second));
            }
            assert_eq!(reception.unbroken_since(at(second)), if second < 20 { start } else { at(20) });
        }
    }
}
