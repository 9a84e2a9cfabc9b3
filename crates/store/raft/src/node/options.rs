//! The options of a member, and the openraft configuration that follows from them.

use std::path::PathBuf;

use openraft::{Config, SnapshotPolicy};
use xebec_transport::tls::Connector;

use crate::disk::record_cipher::RecordCipher;
use crate::settings::RaftSettings;
use crate::types::Member;

/// Raft's timeouts, in milliseconds.
#[derive(Clone, Copy, Debug)]
pub struct RaftTimings {
    /// The interval of the leader's heartbeats.
    pub heartbeat_ms: u64,
    /// The lower bound of the random election timeout.
    pub election_min_ms: u64,
    /// The upper bound of the random election timeout.
    pub election_max_ms: u64,
}

impl Default for RaftTimings {
    fn default() -> Self {
        Self { heartbeat_ms: 100, election_min_ms: 250, election_max_ms: 500 }
    }
}

/// The options of a member.
#[derive(Clone)]
pub struct RaftNodeOptions {
    /// The folder that contains the databases `log/` and `state/`.
    pub dir: PathBuf,
    /// The cipher of that folder, from [`crate::EncryptionPlan::cipher`].
    pub cipher: RecordCipher,
    /// The cluster's id, sent with every message between masters.
    pub cluster_id: String,
    /// This master's random Raft id.
    pub raft_id: u64,
    /// The name and addresses under which other masters reach this one.
    pub member: Member,
    /// `None` only in tests, on loopback.
    pub peer_tls: Option<Connector>,
    /// Raft's timeouts.
    pub timings: RaftTimings,
    /// The intervals and sizes of its background work.
    pub settings: RaftSettings,
    /// This master was a member before, so an empty log means that the log was lost. The start
    /// fails then.
    pub expect_log: bool,
}

pub(super) fn raft_config(timings: RaftTimings, may_vote: bool) -> Result<Config, openraft::ConfigError> {
    let config = Config {
        cluster_name: "xebec".to_owned(),
        heartbeat_interval: timings.heartbeat_ms,
        election_timeout_min: timings.election_min_ms,
        election_timeout_max: timings.election_max_ms,
        enable_elect: may_vote,
        // A member that has lost entries gets them again. It has no vote until then.
        allow_log_reversion: Some(true),
        enable_pre_vote: Some(true),
        quorum_loss_probe_interval: Some(2 * timings.election_max_ms),
        max_payload_entries: 256,
        replication_lag_threshold: 5_000,
        // openraft counts entries. `log_retention` counts bytes.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        // A restarted leader waits like any follower. Otherwise it would campaign at once, without a pre-vote
        // and even while it rebuilds, and its higher term could depose its successor.
        enable_leader_restore: Some(false),
        ..Config::default()
    };
    config.validate()
}
