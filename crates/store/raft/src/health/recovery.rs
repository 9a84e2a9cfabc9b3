//! Takes a master with lost or wrong data out of Raft, and brings it back through the steps of [`VotingRight`].

use tokio::time::{Instant, sleep, timeout};
use tonic::Status;

use crate::disk::rebuild;
use crate::health::monitor::ANSWER_TIMEOUT;
use crate::health::voting_right::{VotingRight, newest_term};
use crate::node::raft_handle::{QuorumProof, RaftHandle};
use crate::proto::v1::HealthReport;
use crate::types::LogId;

impl RaftHandle {
    /// Stops this master if a leader's entry contradicts one that it has applied. Raft itself never looks at those
    /// again. It happens after a majority has lost committed entries.
    pub(crate) fn check_history(&self, leader_entry: LogId) -> Result<(), Status> {
        let applied = *self.published.applied.borrow();
        if applied.is_none_or(|applied| leader_entry.index > applied.index || leader_entry <= applied) {
            return Ok(());
        }
        let why = "it has applied entries that the leader does not have";
        self.begin_stop_for_rebuild(why);
        Err(Status::unavailable(why))
    }

    fn begin_stop_for_rebuild(&self, why: &'static str) {
        let handle = self.clone();
        tokio::spawn(async move { handle.stop_for_rebuild(why).await });
    }

    /// Stops Raft, and marks the folder so that the next start sets its data aside.
    pub(crate) async fn stop_for_rebuild(&self, why: &str) {
        let applied = self.published.applied.borrow().map(|id| id.index);
        let revision = *self.published.revision.borrow();
        tracing::warn!(why, applied, revision, "stopping for a rebuild");
        self.stop_reason.get_or_init(|| match rebuild::request(&self.health.dir) {
            Ok(()) => why.to_owned(),
            Err(error) => format!("{why}, and its folder cannot be marked for a rebuild: {error}"),
        });
        // An error means that it has stopped already.
        let _ = self.raft.shutdown().await;
    }

    pub(super) fn suspend_vote(&self, witness: &HealthReport) {
        let has_other_voters = witness.voters.iter().any(|id| *id != self.peers.own_id);
        let mut knowledge = self.health.knowledge();
        if !has_other_voters || knowledge.right.is_rebuilding() {
            return;
        }
        knowledge.right = VotingRight::Suspended;
        // Only terms that are reported from now on count.
        knowledge.peers.expire(Instant::now());
        drop(knowledge);
        self.raft.runtime_config().elect(false);
        let durable = self.log.status.durable_position.get();
        tracing::warn!(
            witness = witness.name,
            term = durable.term,
            last_index = durable.last_index,
            "the data folder was set back to an older copy: this master does not vote until it has caught up"
        );
        if let Err(error) = rebuild::begin(&self.health.dir) {
            tracing::warn!(%error, "cannot record that this master rebuilds");
        }
        // A snapshot with memory brings a leader back in its old term, in which it would write entries twice.
        if self.leadership.borrow().leading.is_some() {
            self.begin_stop_for_rebuild("it was set back while it led");
        }
    }

    pub(super) async fn advance_voting_right(&self) {
        let before = self.health.knowledge().right;
        let after = match before {
            VotingRight::Granted => return,
            VotingRight::Suspended => {
                let Some(min_term) = newest_term(self.health.knowledge().peers.current(Instant::now()))
                else {
                    return;
                };
                tracing::info!(min_term, "this master knows the newest term, and catches up");
                VotingRight::CatchingUp { min_term }
            }
            VotingRight::CatchingUp { .. } if self.finish_rebuild().await => VotingRight::Granted,
            VotingRight::CatchingUp { .. } => return,
        };
        let mut knowledge = self.health.knowledge();
        // A report may have suspended the vote meanwhile.
        if knowledge.right == before {
            knowledge.right = after;
            self.raft.runtime_config().elect(after == VotingRight::Granted);
        }
    }

    /// Whether this master has everything on its disk that was committed when the call began.
    async fn finish_rebuild(&self) -> bool {
        let Ok(Ok(index)) = timeout(ANSWER_TIMEOUT, self.read_index(QuorumProof::Fresh)).await else {
            return false;
        };
        let on_disk = async {
            while self.log.status.durable_position.get().last_index < index {
                sleep(self.settings.health_interval / 100).await;
            }
        };
        let is_finished =
            timeout(ANSWER_TIMEOUT, on_disk).await.is_ok() && rebuild::finish(&self.health.dir).is_ok();
        if is_finished {
            tracing::info!(index, "this master has caught up, and votes again");
        }
        is_finished
    }
}
