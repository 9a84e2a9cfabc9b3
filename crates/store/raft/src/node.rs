//! One member of the replicated store, and the public interface of this crate. Every member accepts
//! every request, and forwards to the leader what only the leader can do.

mod announcement;
mod batch_queue;
pub(crate) mod feature_level;
mod forwarding;
pub(crate) mod leadership;
mod log_retention;
pub(crate) mod membership;
pub(crate) mod options;
mod proposal_queue;
pub(crate) mod raft_handle;
mod read_barrier;
pub(crate) mod removal;
pub(crate) mod seed;
pub(crate) mod start_error;
pub(crate) mod stopped_state;
pub(crate) mod stores;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use openraft::async_runtime::WatchReceiver;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tonic::service::Routes;
use xebec_host::wakeups::next_tick_at;
use xebec_state::{State, Transaction, TransactionReply};

use crate::disk::data_dir_error::DataDirError;
use crate::disk::{generation, rebuild};
use crate::health::monitor::HealthMonitor;
use crate::node::leadership::Leadership;
use crate::node::membership::MembershipChange;
use crate::node::options::{RaftNodeOptions, raft_config};
use crate::node::raft_handle::{PROPOSE_TIMEOUT, ProposeError, RaftHandle, RaftInstance, from_status};
use crate::node::read_barrier::ReadBarrier;
use crate::node::start_error::StartError;
use crate::node::stores::OpenStores;
use crate::proto::v1;
use crate::state::machine::{PublishedState, StateMachine};
use crate::transport::channels::{Channel, TrafficClass};
use crate::transport::network::PeerNetwork;
use crate::transport::service;
use crate::types::Member;

/// How long [`RaftNode::persist_state`] waits for the disk.
const PERSIST_TIMEOUT: Duration = Duration::from_secs(10);
/// How often to look for a reason to stop. Raft may take long to end after it has one.
const STOP_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberStatus {
    /// Its Raft id.
    pub raft_id: u64,
    /// Its name and addresses.
    pub member: Member,
    /// Whether it votes.
    pub voter: bool,
    /// The last log index that the member has on disk. Known only on the leader.
    pub matched_index: Option<u64>,
}

/// A running member. Call [`RaftNode::shutdown`] before dropping it, otherwise its tasks keep running.
pub struct RaftNode {
    pub(crate) handle: RaftHandle,
    barrier: ReadBarrier,
    leadership: watch::Receiver<Leadership>,
    stop: CancellationToken,
    tasks: Vec<JoinHandle<()>>,
    log_closed: oneshot::Receiver<()>,
}

impl RaftNode {
    /// Opens the databases, recovers the state, and starts Raft.
    ///
    /// # Errors
    /// [`StartError`].
    pub fn start(options: RaftNodeOptions) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(Self::open_and_start(options))
    }

    async fn open_and_start(options: RaftNodeOptions) -> Result<Self, StartError> {
        let dir = &options.dir;
        let name = &options.member.name;
        let raft_error = |error: String| match DataDirError::find(dir) {
            Some(fault) => StartError::DataDir(fault),
            None => StartError::Raft(error),
        };
        let OpenStores { log, log_closed, store, applied } =
            OpenStores::open_or_rebuild(dir, name, &options.cipher, options.expect_log, options.settings)?;
        generation::remove_others(dir, &options.cipher)?;
        let published = PublishedState::new(&applied);
        let health = Arc::new(HealthMonitor::new(dir, applied.state.object_bytes()));
        let state_writer = store.observer();
        let history = store.history.clone();
        let machine = StateMachine::new(applied, store, published.clone(), log.clone());
        let peers =
            PeerNetwork::new(&options.cluster_id, options.raft_id, options.peer_tls, options.settings);
        let config = Arc::new(
            raft_config(options.timings, !health.is_rebuilding())
                .map_err(|error| StartError::Raft(error.to_string()))?,
        );
        let observer = log.observer();
        let raft = RaftInstance::new(options.raft_id, config, peers.clone(), log, machine).await;
        let raft = raft.map_err(|error| raft_error(error.to_string()))?;
        let (sender, leadership) = watch::channel(Leadership::default());
        let (proposals, proposal_batches) = proposal_queue::ProposalQueue::new();
        let (forwarding, forwarded_batches) = forwarding::ForwardingQueue::new();
        let handle = RaftHandle {
            raft,
            proposals,
            forwarding,
            peers,
            own_member: Arc::new(options.member.clone()),
            log: observer,
            state_writer,
            history,
            published,
            leadership: leadership.clone(),
            health,
            stop_reason: Arc::default(),
            membership_lock: Arc::default(),
            settings: options.settings,
        };
        handle.lead_if_only_voter().await.map_err(|error| raft_error(error.to_string()))?;
        let (barrier, barrier_task) = ReadBarrier::new(handle.clone());
        let stop = handle.peers.stop.clone();
        let spawn = |task: BoxFuture<'static, ()>| {
            tokio::spawn(stop.clone().run_until_cancelled_owned(task).map(drop))
        };
        let tasks = vec![
            spawn(barrier_task.boxed()),
            spawn(handle.clone().forward_batches(forwarded_batches).boxed()),
            spawn(proposal_queue::run(proposal_batches, handle.raft.clone()).boxed()),
            spawn(handle.clone().complete_joint_changes().boxed()),
            spawn(handle.clone().pause_heartbeats_while_alone().boxed()),
            spawn(log_retention::run(handle.clone()).boxed()),
            spawn(handle.clone().monitor_health().boxed()),
            spawn(handle.clone().monitor_folder().boxed()),
            spawn(handle.clone().bound_history().boxed()),
            spawn(handle.clone().complete_history().boxed()),
            // Ends when Raft ends, after it has published that this master does not lead.
            tokio::spawn(leadership::publish_leadership(handle.raft.clone(), handle.peers.clone(), sender)),
        ];
        Ok(Self { handle, barrier, leadership, stop, tasks, log_closed })
    }

    /// Creates a cluster with this master as its only member. Requires an empty log.
    ///
    /// # Errors
    /// [`ProposeError::Refused`] if there is a cluster already.
    pub fn bootstrap(&self, member: Member) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(async move {
            let members = BTreeMap::from([(self.handle.peers.own_id, member)]);
            let outcome = self.handle.raft.initialize(members).await;
            outcome.map_err(|error| ProposeError::Refused(format!("cannot bootstrap a cluster: {error}")))
        })
    }

    /// Stops Raft, and waits until everything is on disk.
    pub fn shutdown(self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let Self { handle, barrier, stop, tasks, log_closed, .. } = self;
            if let Err(error) = handle.raft.try_shutdown().await {
                tracing::warn!(%error, "Raft did not shut down cleanly");
            }
            stop.cancel();
            for task in tasks {
                if let Err(error) = task.await {
                    tracing::warn!(%error, "a task of the store did not shut down cleanly");
                }
            }
            drop((handle, barrier));
            // Completes when openraft's last task has released the log.
            if tokio::time::timeout(PROPOSE_TIMEOUT, log_closed).await.is_err() {
                tracing::warn!("the log is still open");
            }
        })
    }

    /// Replicates a transaction. Returns once this master's own [`RaftNode::state`] contains it.
    /// Without a fence the transaction is forwarded to the leader, and waits some seconds for one.
    ///
    /// # Errors
    /// [`ProposeError`].
    pub fn propose<'a>(
        &'a self,
        transaction: &'a Transaction,
    ) -> BoxFuture<'a, Result<TransactionReply, ProposeError>> {
        Box::pin(async move {
            self.handle.check_growth(transaction)?;
            let bytes = transaction.encode();
            if transaction.fence.is_some() {
                return self.handle.propose_with_fence(bytes).await;
            }
            self.handle.propose(bytes).await
        })
    }

    /// Waits until [`RaftNode::state`] contains every write that any master acknowledged before this
    /// call.
    ///
    /// # Errors
    /// [`ProposeError::NoLeader`] if no quorum confirmed the read in time.
    pub fn barrier(&self) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(async move {
            if self.handle.leads_alone() {
                return Ok(());
            }
            self.barrier.wait().await
        })
    }

    /// Waits until this master has applied what a leader with a majority has committed. It fails where
    /// [`RaftNode::barrier`] would, a moment later, and usually costs no heartbeats. It makes no read linearizable.
    ///
    /// # Errors
    /// [`ProposeError::NoLeader`] if no quorum answered in time.
    pub fn check_contact(&self) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(async move {
            if self.handle.leads_alone() {
                return Ok(());
            }
            self.handle.read_index(raft_handle::QuorumProof::Recent).await.map(drop)
        })
    }

    /// The applied state.
    #[must_use]
    pub fn state(&self) -> Arc<State> {
        self.handle.published.state.load_full()
    }

    /// The revision of [`RaftNode::state`]. The receiver is notified of every change.
    #[must_use]
    pub fn revisions(&self) -> watch::Receiver<u64> {
        self.handle.published.revision.subscribe()
    }

    /// The current leader. The receiver is notified of every change.
    #[must_use]
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.leadership.clone()
    }

    /// Like [`RaftNode::members`], but right after the start it waits until Raft has read those in the log.
    pub fn logged_members(&self) -> BoxFuture<'_, Vec<MemberStatus>> {
        Box::pin(async move {
            // Any answer of Raft's task proves that. After an error, the applied members are the best known.
            let _ = self.handle.raft.is_initialized().await;
            self.members()
        })
    }

    /// All members of the cluster.
    #[must_use]
    pub fn members(&self) -> Vec<MemberStatus> {
        let metrics = self.handle.raft.metrics().borrow_watched().clone();
        let membership = self.handle.membership();
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        let matched = |id: &u64| match &metrics.replication {
            Some(progress) => progress.get(id).cloned().flatten().map(|log_id| log_id.index),
            None => None,
        };
        let members = membership.nodes().map(|(id, member)| MemberStatus {
            raft_id: *id,
            member: member.clone(),
            voter: voters.contains(id),
            matched_index: matched(id),
        });
        members.collect()
    }

    /// Adds a master as a learner: it receives the log and has no vote.
    ///
    /// # Errors
    /// [`ProposeError`].
    pub fn add_learner(&self, id: u64, member: Member) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(self.change(MembershipChange::AddLearner(id, member)))
    }

    /// Makes a learner a voter, once it has caught up.
    ///
    /// # Errors
    /// [`ProposeError`].
    pub fn promote(&self, id: u64) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(self.change(MembershipChange::Promote(id)))
    }

    /// Removes a member permanently.
    ///
    /// # Errors
    /// [`ProposeError`].
    pub fn remove(&self, id: u64) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(async move {
            self.change(MembershipChange::Remove(id)).await?;
            if id == self.handle.peers.own_id {
                self.handle.peers.removal_evidence.send_replace(removal::RemovalEvidence::CONFIRMED);
            }
            Ok(())
        })
    }

    /// Records this master's name and addresses at once. Only for the cluster's only master.
    ///
    /// # Errors
    /// [`ProposeError`].
    pub fn update_sole_member(&self, member: Member) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(async move {
            self.wait_for_leader().await?;
            self.handle.update_member(self.handle.peers.own_id, member).await
        })
    }

    /// Keeps the other masters informed of this one's addresses, and looks for silent ones on
    /// `seed_hosts`. Returns only if this master is a copy of one that runs. [`RaftNode::stopped`]
    /// reports that.
    pub fn announce_addresses(self: Arc<Self>, seed_hosts: Vec<IpAddr>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let why = self.handle.keep_announcing(&seed_hosts).await;
            self.handle.stop_reason.get_or_init(|| why);
            self.stop().await;
        })
    }

    /// Transfers leadership to a voter, or to any other voter with `None`.
    ///
    /// # Errors
    /// [`ProposeError`].
    pub fn transfer(&self, to: Option<u64>) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(self.change(MembershipChange::Transfer(to)))
    }

    /// Waits until Raft has stopped on this master: after [`RaftNode::stop`], a disk failure, or an
    /// entry that cannot be applied. Returns the reason and what to do.
    pub fn stopped(&self) -> BoxFuture<'_, String> {
        Box::pin(async move {
            // All metrics change with each write and heartbeat, and would wake the caller's thread as often.
            // The vote seldom changes, and its channel closes when Raft ends.
            let metrics = self.handle.raft.metrics();
            let mut vote = self.handle.raft.watch_vote_progress();
            let mut has_ended = false;
            loop {
                if let Some(why) = self.handle.stop_reason.get() {
                    return why.clone();
                }
                let fatal = metrics.borrow_watched().running_state.as_ref().err().map(ToString::to_string);
                if let Some(why) = fatal {
                    if self.handle.log.has_read_damage() && rebuild::is_possible(&self.handle.health.dir) {
                        self.handle.stop_for_rebuild(&why).await;
                        continue;
                    }
                    let fault = DataDirError::from_message(&self.handle.health.dir, &why);
                    let unknown = || format!("{why}: check the logs, fix the cause and restart");
                    return fault.map_or_else(unknown, |fault| fault.to_string());
                }
                if has_ended {
                    return "Raft has stopped".to_owned();
                }
                let change = tokio::time::timeout_at(next_tick_at(STOP_CHECK_INTERVAL), vote.changed()).await;
                has_ended = matches!(change, Ok(Err(_)));
            }
        })
    }

    /// Whether the next start sets this master's data aside, and gets it anew from the others.
    #[must_use]
    pub fn needs_rebuild(&self) -> bool {
        rebuild::is_requested(&self.handle.health.dir)
    }

    /// Whether other voters have this master's data too.
    #[must_use]
    pub fn is_replicated(&self) -> bool {
        rebuild::is_possible(&self.handle.health.dir)
    }

    /// Waits until it is proven that this master was removed from the cluster. Never completes if
    /// no other master answers. Memberships that this master applied before the first call do not
    /// count, except the latest.
    pub fn removed(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let applied = self.handle.published.membership.subscribe();
            removal::wait_until_removed(
                self.handle.peers.own_id,
                applied,
                self.handle.peers.removal_evidence.subscribe(),
            )
            .await;
        })
    }

    /// Stops Raft while others still hold this handle.
    pub fn stop(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.stop_tasks();
            if let Err(error) = self.handle.raft.try_shutdown().await {
                tracing::warn!(%error, "Raft did not shut down cleanly");
            }
        })
    }

    pub(crate) fn stop_tasks(&self) {
        self.stop.cancel();
    }

    /// Waits until a restart would find at least the present state, without any other master.
    ///
    /// # Errors
    /// If the state is not on disk in time.
    pub fn persist_state(&self) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(async move {
            let last = self.handle.published.applied.borrow().map_or(0, |last| last.index);
            match tokio::time::timeout(PERSIST_TIMEOUT, self.handle.state_writer.wait_for(last)).await {
                Ok(outcome) => outcome.map_err(|error| ProposeError::Stopped(error.to_string())),
                Err(_) => Err(ProposeError::Unknown(format!(
                    "the state was not written within {PERSIST_TIMEOUT:?}"
                ))),
            }
        })
    }

    /// Calls the other masters over new connections from now on, as after a change of this one's certificate.
    pub fn reconnect_peers(&self) {
        self.handle.peers.channels.clear();
    }

    /// The gRPC services for the peer port.
    #[must_use]
    pub fn routes(&self) -> Routes {
        Routes::new(service::raft_service(self.handle.clone()))
            .add_service(service::peer_service(self.handle.clone()))
    }

    /// A channel to a member's peer port.
    ///
    /// # Errors
    /// If the member's address is invalid.
    pub fn peer_channel(&self, id: u64, member: &Member) -> Result<Channel, ProposeError> {
        self.handle.peers.channel(id, member, TrafficClass::Data).map_err(ProposeError::NoLeader)
    }

    /// The envelope of a message to a peer: the cluster's id, the sender and the receiver.
    #[must_use]
    pub fn envelope(&self, to: u64) -> Option<v1::Envelope> {
        self.handle.peers.envelope(to)
    }

    /// Accepts only messages of this cluster that are addressed to this master.
    ///
    /// # Errors
    /// FAILED_PRECONDITION for every other message.
    pub fn admit(&self, envelope: Option<&v1::Envelope>) -> Result<(), Status> {
        self.handle.admit(envelope)
    }

    /// The Raft id and addresses of the last known leader, unless that is this master.
    #[must_use]
    pub fn remote_leader(&self) -> Option<(u64, Member)> {
        self.handle.remote_leader().map(|leader| (leader.id, leader.member))
    }

    async fn change(&self, change: MembershipChange) -> Result<(), ProposeError> {
        let (id, member) = self.wait_for_leader().await?;
        if id == self.handle.peers.own_id {
            return self.handle.change_membership_as_leader(change).await;
        }
        let request = v1::ChangeMembershipRequest {
            envelope: self.handle.peers.envelope(id),
            change: Some(change.to_wire()),
        };
        let mut client = self.handle.peer_client(id, &member, TrafficClass::Control)?;
        client.change_membership(request).await.map_err(|status| from_status(&status))?;
        Ok(())
    }

    async fn wait_for_leader(&self) -> Result<(u64, Member), ProposeError> {
        let mut leadership = self.leadership.clone();
        let found = tokio::time::timeout(
            PROPOSE_TIMEOUT,
            leadership.wait_for(|leadership| leadership.leader.is_some()),
        )
        .await;
        match found {
            Ok(Ok(leadership)) => Ok(leadership.leader.clone().expect("checked by wait_for")),
            Ok(Err(_)) => Err(ProposeError::Stopped("this master is shutting down".to_owned())),
            Err(_) => Err(ProposeError::NoLeader(format!("none was elected within {PROPOSE_TIMEOUT:?}"))),
        }
    }
}
