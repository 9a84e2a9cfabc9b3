//! Tracks which master leads, as this master knows it, and publishes every change.
//!
//! A leader that loses its quorum, and a follower whose vote requests keep failing, both report that no
//! leader is known.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::{Instant as _, RaftMetrics, ServerState};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::node::raft_handle::RaftInstance;
use crate::transport::network::PeerNetwork;
use crate::types::{Member, TypeConfig};

/// A leader without answers from a majority for this long is no longer treated as the leader: the
/// others may have elected a new one.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(2);
/// An election takes less time, even with split votes or on a busy machine.
const MAX_ELECTION_TIME: Duration = Duration::from_secs(2);
/// How often the leader checks its quorum. No event signals missing answers.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Who leads, and whether this master does.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Leadership {
    /// The leader's Raft id and addresses, while one is known.
    pub leader: Option<(u64, Member)>,
    /// The newest term that this master knows.
    pub term: u64,
    /// The term in which this master leads, set after it has applied the first entry of this term.
    /// From then on its state contains everything that earlier leaders committed. Its loops may
    /// start, and fence their writes with this term.
    pub leading: Option<u64>,
    /// When this master lost track of the leader.
    pub leaderless_since: Option<Instant>,
    /// How many terms with a leader this master has seen.
    pub leader_changes: u64,
    /// The last of those terms.
    pub last_led_term: u64,
}

impl Leadership {
    /// Combines openraft's metrics with the start of this master's unsuccessful vote requests.
    fn from_metrics(metrics: &RaftMetrics<TypeConfig>, seeking_votes_since: Option<Instant>) -> Self {
        if has_lost_quorum(metrics) {
            return Self { term: metrics.current_term, ..Self::default() };
        }
        let seeking_votes_since = seeking_votes_since.filter(|since| since.elapsed() > MAX_ELECTION_TIME);
        if metrics.state != ServerState::Leader && seeking_votes_since.is_some() {
            return Self {
                term: metrics.current_term,
                leaderless_since: seeking_votes_since,
                ..Self::default()
            };
        }
        let membership = metrics.membership_config.membership();
        let leader = metrics.current_leader.and_then(|id| Some((id, membership.get_node(&id)?.clone())));
        let is_leader = metrics.state == ServerState::Leader && metrics.running_state.is_ok();
        let has_applied_own_term =
            metrics.last_applied.is_some_and(|id| id.leader_id.term == metrics.current_term);
        let leading = (is_leader && has_applied_own_term).then_some(metrics.current_term);
        Self { leader, term: metrics.current_term, leading, ..Self::default() }
    }

    /// Carries `leaderless_since` and the count of leaders over from the previous value.
    fn followed_by(&self, mut current: Self) -> Self {
        current.last_led_term = if current.leader.is_some() { current.term } else { self.last_led_term };
        current.leader_changes = self.leader_changes + u64::from(current.last_led_term != self.last_led_term);
        if current.leader.is_none() {
            let since = current.leaderless_since.or(self.leaderless_since);
            current.leaderless_since = since.or_else(|| Some(Instant::now()));
        }
        current
    }

    /// Whether there has been no leader for longer than an election takes. Then no majority is
    /// reachable, and waiting for a leader is pointless.
    pub(crate) fn has_no_majority(&self) -> bool {
        self.leaderless_since.is_some_and(|since| since.elapsed() > MAX_ELECTION_TIME)
    }
}

/// Whether this leader has lost its quorum. Its proposals would not commit, and the next leader
/// would overwrite them.
pub(crate) fn has_lost_quorum(metrics: &RaftMetrics<TypeConfig>) -> bool {
    let is_sole_voter = metrics.membership_config.membership().voter_ids().count() < 2;
    metrics.state == ServerState::Leader
        && !is_sole_voter
        && metrics.last_quorum_acked.as_ref().is_some_and(|acked| acked.elapsed() > QUORUM_TIMEOUT)
}

/// Publishes every change of leadership. When Raft ends, it publishes that nobody leads, and closes
/// the channel.
pub(crate) async fn publish_leadership(
    raft: RaftInstance,
    peers: PeerNetwork,
    sender: watch::Sender<Leadership>,
) {
    let mut metrics = raft.metrics();
    drop(raft);
    loop {
        let is_alone;
        let current = {
            let metrics = metrics.borrow_and_update();
            is_alone = metrics.state == ServerState::Leader && metrics.membership_config.nodes().count() == 1;
            if metrics.state == ServerState::Leader {
                peers.record_leader_contact();
            }
            Leadership::from_metrics(&metrics, peers.seeking_votes_since())
        };
        sender.send_if_modified(|published| {
            let current = published.followed_by(current);
            let changed = *published != current;
            *published = current;
            changed
        });
        tokio::select! {
            biased;
            changed = metrics.changed() => if changed.is_err() { break },
            () = tokio::time::sleep(CHECK_INTERVAL), if !is_alone => {}
        }
    }
    sender.send_modify(|published| {
        published.leader = None;
        published.leading = None;
    });
}
