//! Several members in one process, connected over loopback.
//!
//! On a busy machine, a late heartbeat can cause an election at any time. So the members of a new cluster do not
//! campaign until a test allows it, and a test that allows it relies on no member's role afterwards.

mod catching_up;
mod faults;
mod feature_levels;
mod folders;
mod history;
mod membership;
mod messages;
pub(crate) mod partition;
pub(crate) mod slow_disk;
mod writes;
mod wrong_data;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use openraft::async_runtime::WatchReceiver as _;
use tempfile::TempDir;
use tokio::net::{TcpListener, TcpSocket};
use tokio_util::sync::CancellationToken;
use xebec_state::{Key, Operation, Precondition, RefusalReason, Transaction, TransactionReply};

use crate::tests::QUICK;
use crate::{Member, ProposeError, RaftNode, RaftNodeOptions, RaftTimings, RecordCipher, StartError};

const TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

struct TestMember {
    node: RaftNode,
    id: u64,
    member: Member,
    stop: CancellationToken,
    server: tokio::task::JoinHandle<()>,
}

impl TestMember {
    async fn start(dir: &Path, id: u64, listener: TcpListener, expect_log: bool) -> Result<Self, StartError> {
        let address = listener.local_addr().expect("bound").to_string();
        let member = Member { name: format!("m{id}"), client_address: String::new(), peer_address: address };
        let options = RaftNodeOptions {
            dir: dir.join(format!("m{id}")),
            cipher: RecordCipher::default(),
            cluster_id: cluster_id(dir),
            raft_id: id,
            member: member.clone(),
            peer_tls: None,
            timings: RaftTimings { heartbeat_ms: 50, election_min_ms: 300, election_max_ms: 800 },
            settings: QUICK,
            expect_log,
        };
        let node = RaftNode::start(options).await?;
        let routes = node.routes();
        let stop = CancellationToken::new();
        let stopped = stop.clone();
        let incoming = tonic::transport::server::TcpIncoming::from(listener).with_nodelay(Some(true));
        let server = tokio::spawn(async move {
            let server = tonic::transport::Server::builder().add_routes(routes);
            server.serve_with_incoming_shutdown(incoming, stopped.cancelled_owned()).await.expect("serves");
        });
        Ok(Self { node, id, member, stop, server })
    }

    /// Lets this member campaign when it misses its leader.
    fn allow_elections(&self) {
        self.node.handle.raft.runtime_config().elect(true);
    }

    /// The index of the last purged entry.
    fn purged(&self) -> Option<u64> {
        self.node.handle.raft.metrics().borrow_watched().purged.map(|id| id.index)
    }

    /// Stops the member as a crash would, without notifying its peers.
    async fn stop(self) -> StoppedMember {
        self.server.abort();
        self.stop.cancel();
        // Open connections hold the services, which keep the log open.
        let _ = self.server.await;
        self.node.shutdown().await;
        StoppedMember { id: self.id, address: self.member.peer_address.parse().expect("an address") }
    }
}

struct StoppedMember {
    id: u64,
    address: SocketAddr,
}

impl StoppedMember {
    /// Starts the member again, at the address that its peers know.
    async fn restart(&self, dir: &TempDir) -> TestMember {
        TestMember::start(dir.path(), self.id, listen(self.address), true).await.expect("starts again")
    }
}

/// A unique cluster id per test, because all tests share this process.
fn cluster_id(dir: &Path) -> String {
    dir.display().to_string()
}

/// Polls until the condition holds. Panics after [`TIMEOUT`].
async fn eventually(what: &str, mut condition: impl FnMut() -> bool) {
    let deadline = tokio::time::Instant::now() + TIMEOUT;
    while !condition() {
        assert!(tokio::time::Instant::now() < deadline, "{what}: not within {TIMEOUT:?}");
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Repeats a request while it fails for a change of leader. Doing it twice must be harmless.
async fn despite_elections<T>(request: impl AsyncFn() -> Result<T, ProposeError>) -> Result<T, ProposeError> {
    let deadline = tokio::time::Instant::now() + TIMEOUT;
    loop {
        match request().await {
            Err(ProposeError::NoLeader(_) | ProposeError::Unknown(_))
                if tokio::time::Instant::now() < deadline =>
            {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            outcome => return outcome,
        }
    }
}

/// Each listener has a loopback address of its own, so that no other test takes the port of a stopped member.
fn bind() -> TcpListener {
    static NEXT_ADDRESS: AtomicU32 = AtomicU32::new(Ipv4Addr::new(127, 1, 0, 1).to_bits());
    let address = Ipv4Addr::from_bits(NEXT_ADDRESS.fetch_add(1, Ordering::Relaxed));
    listen((address, 0).into())
}

/// Shares the port, because a process that another test starts has a copy of each socket until its `exec`.
fn listen(address: SocketAddr) -> TcpListener {
    const BACKLOG: u32 = 128;
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.set_reuseaddr(true).expect("closed connections do not count");
    socket.set_reuseport(true).expect("it is shared");
    socket.bind(address).expect("the port is free");
    socket.listen(BACKLOG).expect("it listens")
}

/// Starts a cluster with one member, and waits until it leads.
async fn start_single(dir: &Path, id: u64) -> TestMember {
    let single = TestMember::start(dir, id, bind(), false).await.expect("starts");
    single.node.bootstrap(single.member.clone()).await.expect("cluster is bootstrapped");
    wait_for_leader(std::slice::from_ref(&single)).await;
    single
}

/// Starts a cluster with three voters. The first one leads until a test calls [`TestMember::allow_elections`].
async fn start_three(dir: &TempDir) -> Vec<TestMember> {
    let mut members = Vec::new();
    for id in 1..=3 {
        let member = TestMember::start(dir.path(), id, bind(), false).await.expect("starts");
        member.node.handle.raft.runtime_config().elect(false);
        members.push(member);
    }
    members[0].node.bootstrap(members[0].member.clone()).await.expect("cluster is bootstrapped");
    wait_for_leader(&members[..1]).await;
    for joiner in &members[1..] {
        let leader = &members[0].node;
        let add = async || leader.add_learner(joiner.id, joiner.member.clone()).await;
        despite_elections(add).await.expect("learner is added");
        despite_elections(async || leader.promote(joiner.id).await).await.expect("a voter");
    }
    // A member that still takes itself for a learner would never campaign.
    let voters = |member: &TestMember| member.node.members().iter().filter(|known| known.voter).count();
    eventually("all know the voters", || members.iter().all(|member| voters(member) == 3)).await;
    members
}

/// Waits for a leader, and returns its index in `members`.
async fn wait_for_leader<M: std::borrow::Borrow<TestMember>>(members: &[M]) -> usize {
    let is_leader = |member: &M| member.borrow().node.leadership().borrow().leading.is_some();
    let mut leader = None;
    eventually("a leader is elected", || {
        leader = members.iter().position(is_leader);
        leader.is_some()
    })
    .await;
    leader.expect("one was found")
}

fn key(name: &str) -> Key {
    Key::new("configmaps", "default", name)
}

fn create(name: &str, size: usize) -> Transaction {
    Transaction {
        preconditions: vec![Precondition::Absent(key(name))],
        operations: vec![Operation::Put(key(name), vec![b'x'; size].into())],
        ..Transaction::default()
    }
}

fn overwrite(name: &str, size: usize) -> Transaction {
    Transaction { preconditions: Vec::new(), ..create(name, size) }
}
