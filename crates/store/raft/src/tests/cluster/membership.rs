//! Tests of membership changes.

use std::assert_matches;
use std::collections::{BTreeMap, BTreeSet};

use futures::FutureExt as _;
use openraft::EntryPayload;
use openraft::async_runtime::WatchReceiver as _;
use xebec_tests::closed_port::ClosedPort;

use super::partition::Isolation;
use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_can_be_removed_from_another_master() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let mut members = start_three(&dir).await;
    let leader = wait_for_leader(&members).await;
    let requester = (leader + 1) % 3;
    // Like a running master, the leader already waits for its removal when it applies that entry.
    let detection = tokio::time::timeout(TIMEOUT, members[leader].node.removed());
    let (removed, detected) = tokio::join!(members[requester].node.remove(members[leader].id), detection);
    removed.expect("removed");
    detected.expect("removal is detected");
    let removed = members.remove(leader);
    members.iter().for_each(TestMember::allow_elections);
    let next = wait_for_leader(&members).await;
    despite_elections(async || members[next].node.propose(&create("after", 10)).await)
        .await
        .expect("write succeeds");
    let expected: Vec<u64> = members.iter().map(|member| member.id).collect();
    for member in &members {
        eventually("two members", || {
            member.node.members().iter().map(|member| member.raft_id).eq(expected.iter().copied())
        })
        .await;
    }
    // The removed leader can no longer commit.
    let late = Transaction { fence: Some(1), ..create("late", 10) };
    let outcome = removed.node.propose(&late).await;
    assert!(!matches!(outcome, Ok(TransactionReply::Applied { .. })), "{outcome:?}");
    for member in members.into_iter().chain([removed]) {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removed_master_learns_of_its_removal_from_peers() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let mut members = start_three(&dir).await;
    let leader = wait_for_leader(&members).await;
    let follower = (leader + 1) % 3;
    members[leader].node.remove(members[follower].id).await.expect("removed");
    let mut removed = members.remove(follower);
    removed.allow_elections();
    // In the second round the master has restarted, and its own log still lists it as a voter.
    for _ in 0..2 {
        let detected = tokio::time::timeout(TIMEOUT, removed.node.removed()).await;
        detected.expect("removal is detected");
        let id = removed.id;
        removed.stop().await;
        removed = TestMember::start(dir.path(), id, bind(), true).await.expect("starts");
    }
    for member in &members {
        assert!(member.node.removed().now_or_never().is_none(), "{} is still a member", member.id);
    }
    for member in members.into_iter().chain([removed]) {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_member_can_transfer_leadership() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let members = start_three(&dir).await;
    let leader = wait_for_leader(&members).await;
    let requester = (leader + 1) % 3;
    let successor = (leader + 2) % 3;
    // The successor refuses unless it has the whole log.
    members[successor].node.barrier().await.expect("read barrier passes");
    members[requester].node.transfer(Some(members[successor].id)).await.expect("transfer starts");
    eventually("the successor leads", || members[successor].node.leadership().borrow().leading.is_some())
        .await;
    eventually("the old leader steps down", || members[leader].node.leadership().borrow().leading.is_none())
        .await;
    let names: Vec<String> =
        members[requester].node.members().into_iter().map(|member| member.member.name).collect();
    assert_eq!(names, ["m1", "m2", "m3"]);
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn second_bootstrap_and_removal_of_the_last_voter_are_refused() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let single = start_single(dir.path(), 1).await;
    let again = single.node.bootstrap(single.member.clone()).await.expect_err("refused").to_string();
    assert!(again.starts_with("cannot bootstrap a cluster: "), "{again}");
    let last = single.node.remove(1).await.expect_err("refused").to_string();
    assert!(last.starts_with("the membership was not changed: "), "{last}");
    let no_successor = single.node.transfer(None).await.expect_err("refused").to_string();
    assert_eq!(no_successor, "cannot transfer leadership: there is no other voter");
    let unknown = single.node.promote(77).await.expect_err("refused");
    assert_matches!(unknown, ProposeError::Refused(_), "{unknown}");
    single.node.propose(&create("still", 10)).await.expect("write succeeds");
    single.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unreachable_learner_gets_no_vote() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let single = start_single(dir.path(), 1).await;
    let closed = ClosedPort::bind();
    let address = closed.address();
    let silent =
        Member { name: "m2".to_owned(), client_address: String::new(), peer_address: address.to_string() };
    single.node.add_learner(2, silent).await.expect("learner is added");
    let refused = single.node.promote(2).await.expect_err("refused");
    assert_eq!(
        refused.to_string(),
        "cannot promote member 2: it is unreachable or has not caught up with the log"
    );
    // A transfer to the learner is refused too, because it would block all writes.
    let refused = single.node.transfer(Some(2)).await.expect_err("refused");
    assert_eq!(refused.to_string(), "cannot transfer leadership to a non-voter");
    single.node.transfer(Some(1)).await.expect("transfer to the leader succeeds");
    single.node.propose(&create("still", 10)).await.expect("one is a majority of one");
    single.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn next_leader_completes_a_joint_change() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let members = start_three(&dir).await;
    let leader = wait_for_leader(&members).await;
    let remaining = (leader + 1) % 3;
    let leaving = (leader + 2) % 3;
    let configs = || {
        let metrics = members[leader].node.handle.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.membership_config.membership().get_joint_config().len()
    };
    // A log of release 0.3.0 may end with this entry, the first of two that remove a voter.
    let nodes = BTreeMap::from_iter(members.iter().map(|member| (member.id, member.member.clone())));
    let old_voters = BTreeSet::from_iter(nodes.keys().copied());
    let new_voters = &old_voters - &BTreeSet::from([members[leaving].id]);
    let joint = crate::types::Membership::new(vec![old_voters, new_voters], nodes).expect("valid");
    let first_step = members[leader].node.handle.raft.append_membership(joint, EntryPayload::Blank, []);
    // The new configuration has no majority without this member. The request is dropped halfway.
    let isolation = Isolation::new(cluster_id(dir.path()), members[remaining].id);
    tokio::select! {
        outcome = first_step => panic!("{outcome:?}"),
        () = eventually("the joint configuration is active", || configs() == 2) => {}
    }
    drop(isolation);
    eventually("the joint configuration is left", || configs() == 1).await;
    let mut expected = [members[leader].id, members[remaining].id];
    expected.sort_unstable();
    assert!(members[leader].node.members().iter().map(|member| member.raft_id).eq(expected));
    for member in members {
        member.stop().await;
    }
}
