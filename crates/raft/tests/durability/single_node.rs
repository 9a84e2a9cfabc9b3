//! A cluster with one member, and the objects that the tests write to it.

use std::path::Path;

use bytes::Bytes;
use xebec_raft::{Member, Node, NodeOptions, RaftTimings};
use xebec_state::{Key, Operation, Transaction};

/// A member that is its own quorum, leading.
pub(crate) async fn alone(dir: &Path, new: bool) -> Node {
    let member = Member { name: "m1".to_owned(), ..Member::default() };
    let options = NodeOptions {
        dir: dir.to_owned(),
        cluster_id: "test".to_owned(),
        raft_id: 1,
        member: member.clone(),
        peer_tls: None,
        timings: RaftTimings { heartbeat_ms: 20, election_min_ms: 60, election_max_ms: 120 },
        expect_log: !new,
    };
    let node = Node::start(options).await.expect("the folder is whole");
    if new {
        node.bootstrap(member).await.expect("a new cluster");
    }
    node.leadership().wait_for(|leadership| leadership.leading.is_some()).await.expect("leads");
    node
}

pub(crate) fn key(name: &str) -> Key {
    Key::new("configmaps", "default", name)
}

/// A value that says whose it is, so that one of another key would be seen.
pub(crate) fn value(name: &str, bytes: usize) -> Bytes {
    name.bytes().cycle().take(bytes).collect()
}

pub(crate) fn put(name: &str, bytes: usize) -> Transaction {
    let operations = vec![Operation::Put(key(name), value(name, bytes))];
    Transaction { operations, ..Transaction::default() }
}
