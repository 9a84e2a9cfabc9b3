//! The intervals and sizes of a member's background work.
//!
//! Every master runs with [`RaftSettings::SHIPPED`]. Tests choose smaller values, to reach the same cases sooner
//! and with less data. None of them is part of a format, so members and runs may differ.

use std::time::Duration;

/// The intervals and sizes of a member's background work.
#[derive(Clone, Copy, Debug)]
pub struct RaftSettings {
    /// The interval of the exchanges of health reports.
    pub(crate) health_interval: Duration,
    /// A member has between one and two times this long to answer an append.
    pub(crate) append_timeout: Duration,
    /// How long the receiver of a snapshot may take for one part.
    pub(crate) snapshot_part_timeout: Duration,
    /// A member whose log has not grown for this long is not catching up.
    pub(crate) progress_timeout: Duration,
    /// The interval between two checkpoints, unless a caller waits for one. An object that changes often is written
    /// only once in this time, and a restart replays as much of the log.
    pub(crate) checkpoint_interval: Duration,
    /// The least pause between two new databases for the state, except for a snapshot.
    pub(crate) rewrite_interval: Duration,
    /// The checkpoints may be this much longer than twice their content. That bounds the time of a start.
    pub(crate) replay_slack_bytes: u64,
    /// A long read or write of the state frees sled's pages after this many bytes.
    pub(crate) max_touched_bytes: u64,
    /// The pause between two rounds of the history's upkeep.
    pub(crate) history_interval: Duration,
    /// How many bytes of frames the history writes at a time. A larger buffer would need new pages each time.
    pub(crate) history_batch_bytes: usize,
    /// The size from which a segment of the history takes no more frames. It is small, because forgetting a part of
    /// a segment means copying the rest.
    pub(crate) history_segment_bytes: u32,
}

impl RaftSettings {
    /// The values of a real master.
    pub const SHIPPED: Self = Self {
        health_interval: Duration::from_secs(1),
        append_timeout: Duration::from_secs(15),
        snapshot_part_timeout: Duration::from_secs(30),
        progress_timeout: Duration::from_secs(10),
        checkpoint_interval: Duration::from_secs(5),
        rewrite_interval: Duration::from_secs(10),
        replay_slack_bytes: 128 << 20,
        max_touched_bytes: 64 << 20,
        history_interval: Duration::from_secs(1),
        history_batch_bytes: 128 << 10,
        history_segment_bytes: 1 << 20,
    };
}

impl Default for RaftSettings {
    fn default() -> Self {
        Self::SHIPPED
    }
}
