//! The members of a simulated cluster, and what an operator or a service manager does with them.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use tokio::time::Instant;

use super::network::{self, NetworkFaults};
use super::{disk, host, random};
use crate::{Member, ProposeError, RaftNode, RaftNodeOptions, RaftSettings, RaftTimings, RecordCipher};

/// How long a cluster without faults may take to work again.
const RECOVERY_TIME: Duration = Duration::from_secs(60);

pub(super) struct SimulatedCluster {
    root: PathBuf,
    settings: RaftSettings,
    started_at: Instant,
    pub(super) members: Vec<u64>,
    /// The members whose folder is damaged or wrong. No other may lose its vote.
    pub(super) harmed: BTreeSet<u64>,
}

impl SimulatedCluster {
    /// Founds a cluster of three or five.
    pub(super) async fn boot(root: PathBuf, settings: RaftSettings) -> Self {
        let mut cluster =
            Self { root, settings, started_at: Instant::now(), members: vec![1], harmed: BTreeSet::new() };
        cluster.start(1).await;
        cluster.node(1).bootstrap(member(1)).await.expect("founded");
        for _ in 1..random::choose(&[3, 3, 5]) {
            cluster.add_member().await;
        }
        cluster.settle().await;
        cluster
    }

    #[allow(clippy::print_stderr, reason = "the trace of a seed")]
    pub(super) fn trace(&self, event: impl Display) {
        eprintln!("{:>9.3} {event}", self.started_at.elapsed().as_secs_f64());
    }

    pub(super) fn folder(&self, id: u64) -> PathBuf {
        self.root.join(format!("m{id}"))
    }

    pub(super) fn node(&self, id: u64) -> Arc<RaftNode> {
        host::running(id).expect("it runs").node
    }

    pub(super) fn leader(&self) -> Option<u64> {
        let leads = |running: &host::RunningMember| running.node.leadership().borrow().leading.is_some();
        host::all_running().into_iter().find(leads).map(|running| running.host.id)
    }

    /// Starts a member, unless it runs.
    pub(super) async fn start(&self, id: u64) {
        if host::running(id).is_some() {
            return;
        }
        let options = RaftNodeOptions {
            expect_log: self.folder(id).exists(),
            dir: self.folder(id),
            cipher: RecordCipher::default(),
            cluster_id: "simulation".to_owned(),
            raft_id: id,
            member: member(id),
            peer_tls: None,
            timings: RaftTimings::default(),
            settings: self.settings,
        };
        self.trace(format_args!("start m{id}"));
        let start =
            RaftNode::start(options).map(|node| node.unwrap_or_else(|error| panic!("m{id}: {error}")));
        host::start(id, start).await;
    }

    pub(super) async fn kill(&self, id: u64) {
        self.trace(format_args!("kill m{id}"));
        host::crash(id).await;
        disk::set_failing(&self.folder(id), false);
    }

    pub(super) async fn cut_power(&self, id: u64) {
        self.kill(id).await;
        disk::lose_power(&self.folder(id));
    }

    pub(super) async fn add_member(&mut self) {
        let id = self.members.last().expect("there is one") + 1;
        self.start(id).await;
        self.retry("add a learner", async |node| node.add_learner(id, member(id)).await).await;
        self.retry("promote it", async |node| node.promote(id).await).await;
        self.members.push(id);
    }

    /// Repeats a request at any member until it succeeds.
    pub(super) async fn retry(
        &self,
        what: &str,
        request: impl AsyncFn(&RaftNode) -> Result<(), ProposeError>,
    ) {
        let deadline = Instant::now() + RECOVERY_TIME;
        while let Err(error) = request(&self.node(random::choose(&self.members))).await {
            assert!(Instant::now() < deadline, "cannot {what}: {error}");
            random::pause(50..200).await;
        }
    }

    /// Ends all faults, and waits until every member votes and has the objects of the others.
    pub(super) async fn settle(&mut self) {
        self.trace("settle");
        network::set_faults(NetworkFaults::default());
        host::all_running().iter().for_each(|running| running.host.set_disk_hangs(false));
        let deadline = Instant::now() + RECOVERY_TIME;
        while let Err(why) = self.check_members().await {
            assert!(Instant::now() < deadline, "the cluster does not recover: {why}");
            random::pause(50..200).await;
        }
        self.harmed.clear();
    }

    async fn check_members(&self) -> Result<(), String> {
        for &id in &self.members {
            if let Some(why) = host::running(id).and_then(|running| running.node.stopped().now_or_never()) {
                assert!(self.harmed.contains(&id), "m{id} has stopped without a reason: {why}");
                self.kill(id).await;
            }
            self.start(id).await;
            assert!(self.harmed.contains(&id) || !self.node(id).is_rebuilding(), "m{id} has lost data");
        }
        for &id in &self.members {
            let node = self.node(id);
            node.barrier().await.map_err(|error| format!("m{id}: {error}"))?;
            if let Some(problem) = node.ask_members().await.iter().find_map(|(_, answer)| answer.problem()) {
                return Err(format!("a member {problem}"));
            }
            if node.state().resources().any(|resource| &**resource != super::workload::RESOURCE) {
                return Err(format!("m{id} has objects that nobody has written"));
            }
            if !self.folder(id).join("replicated").exists() {
                return Err(format!("m{id} takes itself for the only voter"));
            }
        }
        Ok(())
    }
}

fn member(id: u64) -> Member {
    Member { name: format!("m{id}"), client_address: String::new(), peer_address: id.to_string() }
}
