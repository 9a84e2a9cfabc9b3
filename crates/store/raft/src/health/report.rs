//! The health of the masters and of this one's store, for status and metrics.

use std::fmt;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::BoxFuture;
use indicatif::HumanBytes;
use tokio::time::Instant;

use crate::health::growth::disk_limit;
use crate::log::writer::STALL_TIME;
use crate::proto::v1::HealthReport;
use crate::{MemberStatus, RaftNode};

/// What a member answers when it is asked how it is.
#[derive(Clone, Debug, PartialEq)]
pub enum MemberAnswer {
    /// It does not answer.
    Silent,
    /// Its report.
    Report(HealthReport),
}

/// Why a member cannot be relied on. Completes the sentence "master m1 …".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberProblem {
    /// It does not answer.
    Silent,
    /// It has given up its vote.
    Rebuilding,
    /// Its log writes nothing.
    DiskHangs,
    /// Its state differs from another voter's.
    Differs,
    /// It still works, on the space that it has reserved.
    DiskIsFull {
        /// The free space of its disk.
        free_bytes: u64,
    },
}

/// The figures of this master's store.
#[derive(Clone, Debug)]
pub struct StoreStatistics {
    /// What this master tells the others.
    pub report: HealthReport,
    /// The size of the objects from which the cluster refuses growth.
    pub limit_bytes: u64,
    /// How many entries the most advanced master has applied and this one has not.
    pub lag: u64,
    /// How often this master has seen another leader or term.
    pub leader_changes: u64,
    /// The batches that the log has written.
    pub syncs: u64,
    /// The time that they took.
    pub sync_time: Duration,
}

impl MemberAnswer {
    /// Whether clients may be sent to the member.
    #[must_use]
    pub fn serves_clients(&self) -> bool {
        match self {
            Self::Silent => false,
            Self::Report(report) => !report.is_cut_off && !report.is_rebuilding,
        }
    }

    /// The member's worst problem.
    #[must_use]
    pub fn problem(&self) -> Option<MemberProblem> {
        match self {
            Self::Silent => Some(MemberProblem::Silent),
            Self::Report(report) => problem_of(report),
        }
    }
}

pub(super) fn problem_of(report: &HealthReport) -> Option<MemberProblem> {
    let problems = [
        (report.is_rebuilding, MemberProblem::Rebuilding),
        (Duration::from_millis(report.write_millis) > STALL_TIME, MemberProblem::DiskHangs),
        (report.differing_voters > 0, MemberProblem::Differs),
        (
            disk_limit(report) < report.object_bytes,
            MemberProblem::DiskIsFull { free_bytes: report.free_bytes },
        ),
    ];
    problems.into_iter().find_map(|(is_present, problem)| is_present.then_some(problem))
}

impl MemberProblem {
    /// Whether the member counts for a majority all the same.
    #[must_use]
    pub fn leaves_vote(self) -> bool {
        matches!(self, Self::Differs | Self::DiskIsFull { .. })
    }
}

impl fmt::Display for MemberProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Silent => f.write_str("does not answer"),
            Self::Rebuilding => f.write_str("rebuilds its data from the others"),
            Self::DiskHangs => f.write_str("has a disk that hangs"),
            Self::Differs => f.write_str("has other objects than another master"),
            Self::DiskIsFull { free_bytes } => write!(f, "has only {} of free disk", HumanBytes(*free_bytes)),
        }
    }
}

impl RaftNode {
    /// Asks all members how they are. Takes at most a second.
    pub fn ask_members(&self) -> BoxFuture<'_, Vec<(MemberStatus, MemberAnswer)>> {
        Box::pin(async move {
            let ask = async |status: MemberStatus| {
                let answer = self.handle.ask_health(status.raft_id, &status.member).await;
                (status, answer)
            };
            futures::future::join_all(self.members().into_iter().map(ask)).await
        })
    }

    /// What the other members have answered in the last seconds.
    #[must_use]
    pub fn recent_answers(&self) -> Vec<(MemberStatus, MemberAnswer)> {
        let others = self.members().into_iter().filter(|status| status.raft_id != self.handle.peers.own_id);
        let knowledge = self.handle.health.knowledge();
        let with_answer = |status: MemberStatus| {
            let answer = match knowledge.peers.current(Instant::now()).find(|(id, _)| *id == status.raft_id) {
                Some((_, report)) => MemberAnswer::Report(report.clone()),
                None => MemberAnswer::Silent,
            };
            (status, answer)
        };
        others.map(with_answer).collect()
    }

    /// Whether a member of another release has answered in the last seconds.
    #[must_use]
    pub fn has_mixed_releases(&self) -> bool {
        let knowledge = self.handle.health.knowledge();
        let mut versions = knowledge.peers.current(Instant::now()).map(|(_, report)| &report.version);
        versions.any(|version| version != env!("CARGO_PKG_VERSION"))
    }

    /// Sets whether this master tells the others that it sends its clients away.
    pub fn set_cut_off(&self, is_cut_off: bool) {
        self.handle.health.knowledge().is_cut_off = is_cut_off;
    }

    /// Why the cluster refuses new objects, if it does.
    #[must_use]
    pub fn growth_refusal(&self) -> Option<String> {
        self.handle.growth_refusal()
    }

    /// Sets the size that this master allows for all objects. The smallest quota of the voters counts.
    pub fn set_quota(&self, bytes: u64) {
        self.handle.set_quota(bytes);
    }

    /// Whether this master has no vote, because it gets its data from the others anew.
    #[must_use]
    pub fn is_rebuilding(&self) -> bool {
        self.handle.health.is_rebuilding()
    }

    /// Whether a snapshot is on its way to this master.
    #[must_use]
    pub fn is_receiving_snapshot(&self) -> bool {
        self.handle.peers.snapshot_receiver.is_receiving()
    }

    /// The current figures.
    #[must_use]
    pub fn statistics(&self) -> StoreStatistics {
        let report = self.handle.own_report();
        let log = &self.handle.log.status;
        StoreStatistics {
            limit_bytes: self.handle.health.limit_bytes(),
            lag: self.handle.health.highest_applied_index().saturating_sub(report.applied_index),
            leader_changes: self.leadership().borrow().leader_changes,
            syncs: log.syncs.load(Ordering::Relaxed),
            sync_time: Duration::from_micros(log.sync_micros.load(Ordering::Relaxed)),
            report,
        }
    }
}
