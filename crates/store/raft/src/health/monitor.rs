//! Exchanges health reports with the other members, and starts what follows from them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use arc_swap::ArcSwap;
use futures::future::join_all;
use openraft::async_runtime::WatchReceiver as _;
use tokio::time::{Instant, timeout, timeout_at};
use tonic::Status;
use xebec_host::wakeups::next_tick_at;

use crate::disk::record_cipher::random_bytes;
use crate::disk::{rebuild, space};
use crate::health::digests::StateDigest;
use crate::health::growth::GrowthLimit;
use crate::health::peer_reports::PeerReports;
use crate::health::report::{MemberAnswer, MemberProblem, problem_of};
use crate::health::store_limit::GrowthRefusal;
use crate::health::voting_right::VotingRight;
use crate::node::membership::MembershipChange;
use crate::node::raft_handle::RaftHandle;
use crate::proto::v1::{DiskPosition, HealthExchange, HealthReport};
use crate::transport::channels::TrafficClass;
use crate::types::Member;
use crate::worker::run_blocking;

pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);
/// The size of the folder decides nothing, and needs a walk through it. So only one of this many rounds measures it.
const ROUNDS_PER_WALK: u64 = 10;

/// What one master knows about the health of all.
pub(crate) struct HealthMonitor {
    pub(crate) dir: PathBuf,
    process_id: u64,
    /// Read by every proposal.
    pub(super) limit: ArcSwap<GrowthLimit>,
    knowledge: Mutex<HealthKnowledge>,
}

pub(super) struct HealthKnowledge {
    pub(super) right: VotingRight,
    pub(super) peers: PeerReports,
    /// When each member last asked this master.
    asked_at: BTreeMap<u64, Instant>,
    pub(super) is_cut_off: bool,
    pub(super) quota_bytes: u64,
    folder_bytes: u64,
    free_bytes: u64,
    /// The size of the objects when the free space was measured.
    object_bytes: u64,
    pub(super) refusal: Option<GrowthRefusal>,
}

impl HealthMonitor {
    pub(crate) fn new(dir: &Path, object_bytes: u64) -> Self {
        let knowledge = HealthKnowledge {
            right: if rebuild::is_rebuilding(dir) { VotingRight::Suspended } else { VotingRight::Granted },
            peers: PeerReports::default(),
            asked_at: BTreeMap::new(),
            is_cut_off: false,
            quota_bytes: u64::MAX,
            folder_bytes: space::used_bytes(dir),
            free_bytes: space::free_bytes_for_databases(dir),
            object_bytes,
            refusal: None,
        };
        Self {
            dir: dir.to_owned(),
            process_id: u64::from_le_bytes(random_bytes()) | 1,
            limit: ArcSwap::from_pointee(GrowthLimit::from_reports(Vec::new(), 0)),
            knowledge: Mutex::new(knowledge),
        }
    }

    pub(crate) fn is_rebuilding(&self) -> bool {
        self.knowledge().right.is_rebuilding()
    }

    /// Waits for the disk.
    fn measure_space(&self, object_bytes: u64, with_walk: bool) {
        let folder_bytes = with_walk.then(|| space::used_bytes(&self.dir));
        let free_bytes = space::free_bytes_for_databases(&self.dir);
        let mut knowledge = self.knowledge();
        knowledge.folder_bytes = folder_bytes.unwrap_or(knowledge.folder_bytes);
        knowledge.free_bytes = free_bytes;
        knowledge.object_bytes = object_bytes;
    }

    pub(super) fn limit_bytes(&self) -> u64 {
        self.limit.load().bytes
    }

    pub(super) fn highest_applied_index(&self) -> u64 {
        self.knowledge()
            .peers
            .current(Instant::now())
            .map(|(_, report)| report.applied_index)
            .max()
            .unwrap_or(0)
    }

    /// Refuses a leader that this master may not follow.
    pub(crate) fn check_may_follow(&self, term: u64) -> Result<(), Status> {
        let may_follow = self.knowledge().right.may_follow(term);
        if may_follow {
            Ok(())
        } else {
            Err(Status::unavailable("this master rebuilds, and waits for the other voters"))
        }
    }

    pub(super) fn knowledge(&self) -> MutexGuard<'_, HealthKnowledge> {
        self.knowledge.lock().expect("lock is not poisoned")
    }
}

impl RaftHandle {
    /// Exchanges reports until Raft stops.
    pub(crate) async fn monitor_health(self) {
        let mut applied_membership = self.published.membership.subscribe();
        // Any answer of Raft's task proves that it has read the members.
        while self.raft.is_initialized().await.is_ok() {
            let membership = self.membership();
            let to_ask = membership.nodes().filter(|(id, _)| !self.is_asked_by(**id));
            join_all(to_ask.map(|(id, member)| self.ask_health(*id, member))).await;
            self.health
                .knowledge()
                .peers
                .forget_silent(|id| membership.get_node(&id).is_some(), Instant::now());
            self.update_limit();
            self.advance_voting_right().await;
            if self.health.knowledge().peers.is_outvoted(&self.voters(), Instant::now()) {
                return self
                    .stop_for_rebuild("its objects differ from those of a majority of the masters")
                    .await;
            }
            self.leave_leadership_to_a_better_disk().await;
            // A new member is asked at once, because it gets no vote before that.
            let _ =
                timeout_at(next_tick_at(self.settings.health_interval), applied_membership.changed()).await;
        }
    }

    /// An exchange carries the reports of both masters. So the one with the higher id asks only while the other does not.
    fn is_asked_by(&self, id: u64) -> bool {
        let patience = self.settings.health_interval * 3 / 2;
        let asked_at = self.health.knowledge().asked_at.get(&id).copied();
        id < self.peers.own_id && asked_at.is_some_and(|asked_at| asked_at.elapsed() < patience)
    }

    /// Answers another master's report with this one's.
    pub(crate) fn answer_health(&self, from: u64, message: HealthExchange) -> Option<HealthExchange> {
        self.hear(from, message)?;
        if self.membership().get_node(&from).is_some() {
            self.health.knowledge().asked_at.insert(from, Instant::now());
        }
        Some(self.health_message(from))
    }

    /// Measures the folder, and records the voters in it. A hanging disk delays nothing else.
    pub(crate) async fn monitor_folder(self) {
        let mut recorded = None;
        let mut applied_membership = self.published.membership.subscribe();
        for round in 0_u64.. {
            let health = self.health.clone();
            let object_bytes = self.published.state.load().object_bytes();
            // With a wrong `meta.json`, a single master would take its own Raft ID for that of another voter.
            let has_other_voters = self.voters().len() > 1;
            let is_news = recorded != Some(has_other_voters) && !self.health.is_rebuilding();
            let work = move || {
                health.measure_space(object_bytes, round.is_multiple_of(ROUNDS_PER_WALK));
                is_news && rebuild::record_other_voters(&health.dir, has_other_voters).is_ok()
            };
            let Ok(is_recorded) = run_blocking(work).await else { return };
            if is_recorded {
                recorded = Some(has_other_voters);
            }
            self.peers.snapshot_receiver.drop_abandoned().await;
            // A new voter can heal only with its record.
            let _ =
                timeout_at(next_tick_at(self.settings.health_interval), applied_membership.changed()).await;
        }
    }

    /// Refuses a member's request for this master's vote or leadership, unless this master may vote.
    pub(crate) fn check_may_vote(&self, candidate: u64) -> Result<(), Status> {
        // A master that is no member learns that from the answer.
        let is_unheard =
            !self.peers.has_heard_from(candidate) && self.membership().get_node(&candidate).is_some();
        if is_unheard || self.health.is_rebuilding() {
            Err(Status::unavailable("this master does not vote yet"))
        } else {
            Ok(())
        }
    }

    /// Exchanges reports with one member, which may be this one.
    pub(super) async fn ask_health(&self, id: u64, member: &Member) -> MemberAnswer {
        if id == self.peers.own_id {
            return MemberAnswer::Report(self.own_report());
        }
        let Ok(mut client) = self.peer_client(id, member, TrafficClass::Control) else {
            return MemberAnswer::Silent;
        };
        match timeout(ANSWER_TIMEOUT, client.exchange_health(self.health_message(id))).await {
            Ok(Ok(response)) => {
                self.hear(id, response.into_inner()).map_or(MemberAnswer::Silent, MemberAnswer::Report)
            }
            _ => MemberAnswer::Silent,
        }
    }

    /// This master's report, and what it knows about the receiver.
    fn health_message(&self, to: u64) -> HealthExchange {
        let known = self.health.knowledge().peers.knowledge_of(to);
        HealthExchange { envelope: self.peers.envelope(to), report: Some(self.own_report()), ..known }
    }

    /// Records another master's message, and returns its report.
    fn hear(&self, from: u64, message: HealthExchange) -> Option<HealthReport> {
        let report = message.report?;
        let durable = self.log.status.durable_position.get();
        if message
            .receiver_position
            .is_some_and(|known| known.term > durable.term || known.index > durable.last_index)
        {
            self.suspend_vote(&report);
        }
        let differs = report.digest.and_then(|digest| {
            self.published.digests.differs(StateDigest { index: report.applied_index, digest })
        });
        let says_it_differs = message.differing_process_id == self.health.process_id;
        self.health.knowledge().peers.record(from, report.clone(), differs, says_it_differs, Instant::now());
        self.peers.record_report(from);
        Some(report)
    }

    pub(super) fn own_report(&self) -> HealthReport {
        let durable = self.log.status.durable_position.get();
        let newest = self.published.digests.newest();
        let voters = self.voters();
        let applied_index = newest.map_or(0, |newest| newest.index);
        let term = self.raft.metrics().borrow_watched().current_term;
        let knowledge = self.health.knowledge();
        HealthReport {
            name: self.own_member.name.clone(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            process_id: self.health.process_id,
            term: term.max(durable.term),
            applied_index,
            digest: newest.map(|newest| newest.digest),
            position: Some(DiskPosition { term: durable.term, index: applied_index.min(durable.last_index) }),
            is_rebuilding: knowledge.right.is_rebuilding(),
            differing_voters: knowledge.peers.differing(&voters, Instant::now()).count() as u32,
            voters,
            folder_bytes: knowledge.folder_bytes,
            free_bytes: knowledge.free_bytes,
            object_bytes: knowledge.object_bytes,
            quota_bytes: knowledge.quota_bytes,
            write_millis: self.log.status.busy_for().as_millis() as u64,
            is_cut_off: knowledge.is_cut_off,
        }
    }

    pub(super) fn voters(&self) -> Vec<u64> {
        self.membership().voter_ids().collect()
    }

    async fn leave_leadership_to_a_better_disk(&self) {
        let own = self.own_report();
        let problem = problem_of(&own).filter(|problem| *problem != MemberProblem::Differs);
        let Some(problem) = problem else { return };
        if self.leadership.borrow().leading.is_none() {
            return;
        }
        let successor = {
            let knowledge = self.health.knowledge();
            let healthy = knowledge
                .peers
                .current(Instant::now())
                .filter(|(id, report)| own.voters.contains(id) && problem_of(report).is_none());
            healthy.max_by_key(|(_, report)| report.applied_index).map(|(id, _)| id)
        };
        if successor.is_some() {
            tracing::warn!("handing over the leadership, because this master {problem}");
            let transfer = self.change_membership_as_leader(MembershipChange::Transfer(successor));
            // The next round tries again.
            let _ = timeout(ANSWER_TIMEOUT, transfer).await;
        }
    }
}
