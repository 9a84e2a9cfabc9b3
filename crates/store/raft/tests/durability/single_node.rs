//! A cluster with one member, and the objects that the tests write to it.

use std::path::Path;

use bytes::Bytes;
use xebec_raft::{Member, RaftNode, RaftNodeOptions, RaftSettings, RaftTimings, RecordCipher};
use xebec_state::{Key, Operation, Transaction};

/// Starts the only member of a cluster, and waits until it leads.
pub(crate) async fn start(dir: &Path, new: bool) -> RaftNode {
    let member = Member { name: "m1".to_owned(), ..Member::default() };
    let options = RaftNodeOptions {
        dir: dir.to_owned(),
        cipher: RecordCipher::default(),
        cluster_id: "test".to_owned(),
        raft_id: 1,
        member: member.clone(),
        peer_tls: None,
        timings: RaftTimings { heartbeat_ms: 20, election_min_ms: 60, election_max_ms: 120 },
        settings: RaftSettings::SHIPPED,
        expect_log: !new,
    };
    let node = RaftNode::start(options).await.expect("master starts");
    if new {
        node.bootstrap(member).await.expect("cluster is bootstrapped");
    }
    node.leadership()
        .wait_for(|leadership| leadership.leading.is_some())
        .await
        .expect("member is the leader");
    node
}

pub(crate) fn key(name: &str) -> Key {
    Key::new("configmaps", "default", name)
}

/// A value that repeats its object's name, so that mixed-up values are detected.
pub(crate) fn value(name: &str, bytes: usize) -> Bytes {
    name.bytes().cycle().take(bytes).collect()
}

pub(crate) fn put(name: &str, bytes: usize) -> Transaction {
    let operations = vec![Operation::Put(key(name), value(name, bytes))];
    Transaction { operations, ..Transaction::default() }
}
