//! Tests of the whole crate.

pub(crate) mod cluster;
pub(crate) mod damage;
mod openraft_suite;
pub(crate) mod simulation;

use std::time::Duration;

use crate::RaftSettings;

/// Settings with which a test reaches each timeout and each size within seconds.
pub(crate) const QUICK: RaftSettings = RaftSettings {
    health_interval: Duration::from_millis(100),
    append_timeout: Duration::from_secs(2),
    snapshot_part_timeout: Duration::from_secs(5),
    progress_timeout: Duration::from_secs(3),
    checkpoint_interval: Duration::from_millis(500),
    rewrite_interval: Duration::from_secs(1),
    replay_slack_bytes: 8 << 20,
    max_touched_bytes: 4 << 20,
    history_interval: Duration::from_millis(100),
    history_batch_bytes: 8 << 10,
    history_segment_bytes: 64 << 10,
};
