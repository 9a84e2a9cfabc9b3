//! Membership changes and leadership transfers. Any master accepts them, the leader performs them.
//!
//! Adding or removing one voter takes one entry, because every old majority overlaps every new one.
//! A log or a state that release 0.3.0 or an earlier one has stored may end in the middle of a change of two entries:
//! with a joint configuration, which needs both majorities. The next leader completes that change.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ClientWriteError, RaftError};
use openraft::{ChangeMembers, Instant as _, RaftMetrics, ServerState};
use tokio::time::timeout;
use xebec_host::wakeups::next_tick;

use crate::node::leadership::has_lost_quorum;
use crate::node::raft_handle::{PROPOSE_TIMEOUT, ProposeError, RaftHandle, no_majority_error};
use crate::proto::v1;
use crate::types::{self, Member, Membership, TypeConfig};

/// A member must have answered within this time to get a vote or the leadership.
const RESPONSE_WINDOW: Duration = Duration::from_secs(2);
/// How often the leader checks for an incomplete membership change.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A change of the membership or of the leader.
pub(crate) enum MembershipChange {
    AddLearner(u64, Member),
    Promote(u64),
    Remove(u64),
    Transfer(Option<u64>),
}

impl MembershipChange {
    pub(crate) fn to_wire(&self) -> v1::change_membership_request::Change {
        use v1::change_membership_request::{AddLearner, Change as Wire};
        match self {
            Self::AddLearner(id, member) => {
                Wire::AddLearner(AddLearner { raft_id: *id, member: Some(types::member_to_wire(member)) })
            }
            Self::Promote(id) => Wire::Promote(*id),
            Self::Remove(id) => Wire::Remove(*id),
            Self::Transfer(to) => Wire::TransferTo(to.unwrap_or_default()),
        }
    }

    pub(crate) fn from_wire(wire: v1::change_membership_request::Change) -> Option<Self> {
        use v1::change_membership_request::Change as Wire;
        Some(match wire {
            Wire::AddLearner(add) => Self::AddLearner(add.raft_id, types::member_from_wire(add.member?)),
            Wire::Promote(id) => Self::Promote(id),
            Wire::Remove(id) => Self::Remove(id),
            Wire::TransferTo(to) => Self::Transfer((to != 0).then_some(to)),
        })
    }
}

impl RaftHandle {
    /// Starts an election at once if this master is the only voter. One that rebuilds may not have the entries
    /// yet that added the others.
    pub(crate) async fn lead_if_only_voter(&self) -> Result<(), ProposeError> {
        let membership = self.raft.metrics().borrow_watched().membership_config.clone();
        if membership.membership().voter_ids().eq([self.peers.own_id]) && !self.health.is_rebuilding() {
            let elected = self.raft.trigger().elect(false).await;
            elected.map_err(|error| ProposeError::Stopped(error.to_string()))?;
        }
        Ok(())
    }

    /// Performs a change. Only the leader can.
    pub(crate) async fn change_membership_as_leader(
        &self,
        change: MembershipChange,
    ) -> Result<(), ProposeError> {
        if let MembershipChange::Promote(id) = change {
            self.wait_until_caught_up(id).await?;
        }
        let _guard = self.membership_lock.lock().await;
        if has_lost_quorum(&self.raft.metrics().borrow_watched()) {
            return Err(no_majority_error());
        }
        if !matches!(change, MembershipChange::Transfer(_)) {
            self.wait_for_first_commit().await?;
        }
        let raft = &self.raft;
        let outcome = match change {
            MembershipChange::AddLearner(id, member) => raft.add_learner(id, member, false).await,
            MembershipChange::Promote(id) => {
                let voters = ChangeMembers::AddVoterIds(BTreeSet::from([id]));
                raft.change_membership(voters, false).await
            }
            MembershipChange::Remove(id) => raft.change_membership(self.removal_change(id), false).await,
            MembershipChange::Transfer(to) => return self.transfer_leadership_as_leader(to).await,
        };
        outcome.map(drop).map_err(change_error)
    }

    /// The newest membership in this master's log.
    pub(crate) fn membership(&self) -> Membership {
        let effective = self.raft.metrics().borrow_watched().membership_config.clone();
        // openraft reports no members before its own task runs, but the applied membership is known.
        if effective.membership().nodes().next().is_none() {
            return self.published.membership.borrow().membership().clone();
        }
        effective.membership().clone()
    }

    /// Records a member's name and addresses. Only the leader can.
    pub(crate) async fn update_member(&self, id: u64, member: Member) -> Result<(), ProposeError> {
        let _guard = self.membership_lock.lock().await;
        let membership = self.membership();
        if membership.get_node(&id) == Some(&member) {
            return Ok(());
        }
        check_update(&membership, id, &member).map_err(|why| ProposeError::Refused(why.to_owned()))?;
        self.wait_for_first_commit().await?;
        let update = ChangeMembers::SetNodes(BTreeMap::from([(id, member.clone())]));
        self.raft.change_membership(update, true).await.map_err(change_error)?;
        tracing::info!(
            name = member.name,
            address = member.client_address,
            "recorded a master's new address"
        );
        Ok(())
    }

    /// Waits until a new leader has applied the first entry of its term. openraft refuses membership changes before
    /// that entry is committed.
    async fn wait_for_first_commit(&self) -> Result<(), ProposeError> {
        let is_settled = |now: &RaftMetrics<TypeConfig>| {
            now.state != ServerState::Leader
                || now.last_applied.is_some_and(|id| id.leader_id.term == now.current_term)
        };
        let settled = self.raft.wait(Some(PROPOSE_TIMEOUT)).metrics(is_settled, "first commit").await;
        settled.map(drop).map_err(|_| no_majority_error())
    }

    /// Removes a voter in a single change, so that a leader can remove itself.
    fn removal_change(&self, id: u64) -> ChangeMembers<u64, Member> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let is_voter = metrics.membership_config.membership().voter_ids().any(|voter| voter == id);
        if is_voter {
            ChangeMembers::RemoveVoters(BTreeSet::from([id]))
        } else {
            ChangeMembers::RemoveNodes(BTreeSet::from([id]))
        }
    }

    /// Waits until a learner is reachable and has the log. Otherwise its vote could cost the
    /// cluster its majority.
    async fn wait_until_caught_up(&self, id: u64) -> Result<(), ProposeError> {
        let wait = self.raft.wait(None);
        let applied = *self.published.membership.borrow().log_id();
        let ready = async {
            // Metrics follow a moment after the answer that added a learner. Until then it looks like a non-member.
            let current =
                wait.metrics(|now| *now.membership_config.log_id() >= applied, "membership").await?;
            wait.metrics(|now| is_ready_to_vote(now, id, current.last_log_index), "learner").await
        };
        match timeout(PROPOSE_TIMEOUT, ready).await {
            Ok(Ok(metrics)) if metrics.replication.is_some() => Ok(()),
            // These are a follower's metrics, even if this master leads by now. They say nothing about the learner.
            Ok(_) => Err(leader_changed_error()),
            Err(_) => {
                let why = "it is unreachable or has not caught up with the log";
                Err(ProposeError::Refused(format!("cannot promote member {id}: {why}")))
            }
        }
    }

    /// Lets a master without other members sleep. openraft would wake for each round of heartbeats to nobody.
    pub(crate) async fn pause_heartbeats_while_alone(self) {
        let mut server = self.raft.server_metrics();
        let mut applied_membership = self.published.membership.subscribe();
        // Any answer of Raft's task proves that it has read the members.
        while self.raft.is_initialized().await.is_ok() {
            let is_alone = server.borrow_and_update().membership_config.nodes().count() == 1;
            self.raft.runtime_config().heartbeat(!is_alone);
            // A new member needs heartbeats at once. Among several, the metrics change with each heartbeat.
            tokio::select! {
                _ = server.changed(), if is_alone => {}
                _ = applied_membership.changed() => {}
            }
        }
    }

    /// Completes membership changes that a former leader left in the joint configuration.
    pub(crate) async fn complete_joint_changes(self) {
        loop {
            next_tick(CHECK_INTERVAL).await;
            if !self.must_complete_joint_change() {
                continue;
            }
            let _guard = self.membership_lock.lock().await;
            // Another task may have completed it while this one waited for the lock.
            if self.must_complete_joint_change() {
                let empty_change = ChangeMembers::AddVoterIds(BTreeSet::new());
                match timeout(PROPOSE_TIMEOUT, self.raft.change_membership(empty_change, false)).await {
                    Ok(Ok(_)) => {
                        tracing::info!("completed an interrupted membership change")
                    }
                    Ok(Err(error)) => tracing::debug!(%error, "failed to complete a membership change"),
                    Err(_) => tracing::debug!("timed out completing a membership change"),
                }
            }
        }
    }

    fn must_complete_joint_change(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let is_joint = metrics.membership_config.membership().get_joint_config().len() > 1;
        is_joint && metrics.state == ServerState::Leader && !has_lost_quorum(&metrics)
    }

    /// Transfers leadership. The target must be a voter: the cluster accepts no writes while it
    /// waits for the target.
    async fn transfer_leadership_as_leader(&self, to: Option<u64>) -> Result<(), ProposeError> {
        let refused = |why: &str| Err(ProposeError::Refused(why.to_owned()));
        let metrics = self.raft.metrics().borrow_watched().clone();
        let own_id = self.peers.own_id;
        let to = match to {
            Some(to) if to == own_id && metrics.state == ServerState::Leader => return Ok(()),
            Some(to) if !metrics.membership_config.membership().voter_ids().any(|voter| voter == to) => {
                return refused("cannot transfer leadership to a non-voter");
            }
            to => to.or_else(|| choose_successor(&metrics, own_id)),
        };
        let Some(to) = to else { return refused("cannot transfer leadership: there is no other voter") };
        let outcome = self.raft.trigger().transfer_leader(to).await;
        outcome.map_err(|error| ProposeError::Stopped(error.to_string()))
    }
}

/// Checks that an update changes nothing else: openraft would add an unknown id as a learner, and keep
/// a voter that is being removed as one.
fn check_update(membership: &Membership, id: u64, member: &Member) -> Result<(), &'static str> {
    if membership.get_node(&id).is_none() {
        return Err("the master is not a member");
    }
    if membership.get_joint_config().len() > 1 {
        return Err("another membership change is in progress");
    }
    if membership.nodes().any(|(other_id, other)| *other_id != id && other.name == member.name) {
        return Err("another master has this name");
    }
    Ok(())
}

/// Chooses the next leader: a voter that answers and has the most of the log.
fn choose_successor(metrics: &RaftMetrics<TypeConfig>, own_id: u64) -> Option<u64> {
    let voters = metrics.membership_config.membership().voter_ids().filter(|id| *id != own_id);
    voters.max_by_key(|id| (has_responded_recently(metrics, *id), matched_index(metrics, *id)))
}

/// The last log index that a member is known to have. Known only on the leader.
fn matched_index(metrics: &RaftMetrics<TypeConfig>, id: u64) -> Option<u64> {
    let matched = metrics.replication.as_ref()?.get(&id)?.as_ref()?;
    Some(matched.index)
}

/// Whether a member has answered recently. Known only on the leader.
fn has_responded_recently(metrics: &RaftMetrics<TypeConfig>, id: u64) -> bool {
    let last_response =
        metrics.heartbeat.as_ref().and_then(|last_response| last_response.get(&id)).and_then(Option::as_ref);
    last_response.is_some_and(|last_response| last_response.elapsed() < RESPONSE_WINDOW)
}

/// Whether a learner has caught up and answers. Returns true for non-members and on followers, where
/// there is nothing to wait for.
fn is_ready_to_vote(metrics: &RaftMetrics<TypeConfig>, id: u64, expected: Option<u64>) -> bool {
    let membership = metrics.membership_config.membership();
    let is_voter = membership.voter_ids().any(|voter| voter == id);
    if metrics.replication.is_none() || is_voter || membership.get_node(&id).is_none() {
        return true;
    }
    matched_index(metrics, id) >= expected && has_responded_recently(metrics, id)
}

fn leader_changed_error() -> ProposeError {
    ProposeError::NoLeader("the leader has changed".to_owned())
}

fn change_error(error: RaftError<TypeConfig, ClientWriteError<TypeConfig>>) -> ProposeError {
    match error {
        RaftError::APIError(ClientWriteError::ForwardToLeader(_)) => leader_changed_error(),
        RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) | RaftError::Fatal(_) => {
            ProposeError::Unknown(format!("the membership may have changed: {error}"))
        }
        error => ProposeError::Refused(format!("the membership was not changed: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use openraft::TokioInstant;
    use openraft::metrics::SerdeInstant;

    use super::*;
    use crate::types::{StoredMembership, log_id};

    /// The metrics of a leader of three voters, from each follower's id, heartbeat age and log index.
    fn metrics(followers: [(u64, Duration, u64); 2]) -> RaftMetrics<TypeConfig> {
        let members = BTreeMap::from([1, 2, 3].map(|id| (id, Member::default())));
        let membership = Membership::new(vec![[1, 2, 3].into()], members).expect("all are members");
        let last_response = |age: Duration| Some(SerdeInstant::new(TokioInstant::now() - age));
        let mut metrics = RaftMetrics::new_initial(1);
        metrics.membership_config = Arc::new(StoredMembership::new(Some(log_id(1, 1)), membership));
        metrics.replication = Some(followers.map(|(id, _, index)| (id, Some(log_id(1, index)))).into());
        metrics.heartbeat = Some(followers.map(|(id, age, _)| (id, last_response(age))).into());
        metrics
    }

    #[test]
    fn update_neither_revives_a_member_nor_duplicates_a_name() {
        let named = |id: u64| Member { name: format!("m{id}"), ..Member::default() };
        let members = BTreeMap::from([1, 2].map(|id| (id, named(id))));
        let stable = Membership::new(vec![[1, 2].into()], members.clone()).expect("all are members");
        let joint = Membership::new(vec![[1, 2].into(), [1].into()], members).expect("all are members");
        assert_eq!(check_update(&stable, 2, &named(2)), Ok(()));
        assert_eq!(check_update(&stable, 3, &named(3)), Err("the master is not a member"));
        assert_eq!(check_update(&stable, 2, &named(1)), Err("another master has this name"));
        assert_eq!(check_update(&joint, 2, &named(2)), Err("another membership change is in progress"));
    }

    #[test]
    fn successor_answers_and_has_most_of_the_log() {
        let now = Duration::ZERO;
        let long_ago = 2 * RESPONSE_WINDOW;
        assert_eq!(choose_successor(&metrics([(2, long_ago, 9), (3, now, 7)]), 1), Some(3));
        assert_eq!(choose_successor(&metrics([(2, now, 9), (3, now, 7)]), 1), Some(2));
        // If no voter has responded, any of them is chosen.
        assert!(choose_successor(&metrics([(2, long_ago, 9), (3, long_ago, 9)]), 1).is_some());
    }

    #[test]
    fn lagging_or_silent_learner_gets_no_vote() {
        let now = Duration::ZERO;
        let long_ago = 2 * RESPONSE_WINDOW;
        let mut metrics = metrics([(2, now, 9), (3, long_ago, 9)]);
        let members = BTreeMap::from([1, 2, 3].map(|id| (id, Member::default())));
        let membership = Membership::new(vec![[1].into()], members).expect("all are members");
        metrics.membership_config = Arc::new(StoredMembership::new(Some(log_id(1, 1)), membership));
        let readiness = [(2, 9), (2, 10), (3, 9), (1, 10), (4, 10)]
            .map(|(id, expected)| is_ready_to_vote(&metrics, id, Some(expected)));
        assert_eq!(readiness, [true, false, false, true, true], "Raft itself handles voters and non-members");
    }
}
