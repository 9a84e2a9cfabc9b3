//! Failed and isolated leaders, masters of other clusters, and damaged data folders.

use std::assert_matches;
use std::os::fd::AsFd as _;

use super::partition::Isolation;
use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_change_keeps_writes_and_invalidates_the_fence() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let mut members = start_three(&dir).await;
    let leader = wait_for_leader(&members).await;
    let term = members[leader].node.leadership().borrow().leading.expect("member is the leader");
    let fenced = Transaction { fence: Some(term), ..create("fenced", 10) };
    assert_matches!(
        members[leader].node.propose(&fenced).await.expect("fence matches the term"),
        TransactionReply::Applied { .. }
    );
    members.remove(leader).stop().await;
    members.iter().for_each(TestMember::allow_elections);
    let next = wait_for_leader(&members).await;
    despite_elections(async || members[next].node.propose(&create("after", 10)).await)
        .await
        .expect("write succeeds");
    let state = members[next].node.state();
    assert!(state.get(&key("fenced")).is_some() && state.get(&key("after")).is_some());
    let late = Transaction { fence: Some(term), ..create("late", 10) };
    let refused = members[next].node.propose(&late).await.expect("answered");
    assert_matches!(refused, TransactionReply::Refused(RefusalReason::Fenced { .. }), "{refused:?}");
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lost_or_damaged_log_error_says_how_to_rejoin() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let lost = TestMember::start(dir.path(), 1, bind(), true).await.err().expect("refused").to_string();
    assert!(lost.contains("has an identity but no log"), "{lost}");
    assert!(lost.contains("xctl token create --master"), "{lost}");

    let intact = start_single(dir.path(), 2).await;
    intact.stop().await;
    let log = dir.path().join("m2/log/0000000000000000.wal");
    let length = std::fs::metadata(&log).expect("exists").len();
    std::fs::write(&log, vec![0; length as usize]).expect("wiped");
    let wiped = TestMember::start(dir.path(), 2, bind(), true).await.err().expect("refused").to_string();
    assert!(wiped.contains("to rejoin"), "{wiped}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn master_of_another_cluster_is_refused() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let single = TestMember::start(dir.path(), 1, bind(), false).await.expect("starts");
    let channel = tonic::transport::Endpoint::from_shared(format!("http://{}", single.member.peer_address));
    let channel = channel.expect("an address").connect().await.expect("connects");
    let mut client = crate::proto::v1::raft_client::RaftClient::new(channel);
    let ours = cluster_id(dir.path());
    for (cluster_id, to, why) in [
        ("other", 1, "this master belongs to another cluster"),
        (&*ours, 9, "this address now belongs to another master"),
    ] {
        let envelope = crate::proto::v1::Envelope { cluster_id: cluster_id.into(), from: 7, to };
        let vote = crate::proto::v1::Vote { term: 99, node_id: 7, committed: true };
        let request = crate::proto::v1::VoteRequest {
            envelope: Some(envelope),
            vote: Some(vote),
            ..Default::default()
        };
        let refused = client.vote(request).await.expect_err("refused");
        assert_eq!((refused.code(), refused.message()), (tonic::Code::FailedPrecondition, why));
    }
    assert_eq!(single.node.leadership().borrow().term, 0, "a refused message changes nothing");
    single.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn isolated_leader_commits_nothing() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let members = start_three(&dir).await;
    let leader = wait_for_leader(&members).await;
    let term = members[leader].node.leadership().borrow().leading.expect("member is the leader");
    let isolation = Isolation::new(cluster_id(dir.path()), members[leader].id);
    // Proposals and reads on the isolated leader fail, while the majority makes progress.
    let fenced = Transaction { fence: Some(term), ..create("fenced", 10) };
    let isolated_write = members[leader].node.propose(&fenced);
    let others: Vec<&TestMember> = members.iter().filter(|member| member.id != members[leader].id).collect();
    others.iter().for_each(|member| member.allow_elections());
    let ahead = async {
        let is_leader = |member: &&&TestMember| member.node.leadership().borrow().leading.is_some();
        eventually("a new leader is elected", || others.iter().any(|member| is_leader(&member))).await;
        despite_elections(async || others[0].node.propose(&create("ahead", 10)).await)
            .await
            .expect("two are a quorum");
    };
    let (outcome, ()) = tokio::join!(isolated_write, ahead);
    assert_matches!(outcome, Err(ProposeError::Unknown(_) | ProposeError::NotLeading), "{outcome:?}");
    let read = members[leader].node.barrier().await;
    assert_matches!(read, Err(ProposeError::NoLeader(_)), "{read:?}");
    let known = members[leader].node.leadership().borrow().clone();
    assert_eq!((known.leader, known.leading), (None, None), "the isolated leader steps down");
    let refused = members[leader].node.propose(&create("refused", 10)).await;
    assert_matches!(refused, Err(ProposeError::NoLeader(_)), "nothing is written: {refused:?}");
    drop(isolation);
    // The old leader follows the new one and drops its uncommitted entries.
    let mut leadership = members[leader].node.leadership();
    leadership.wait_for(|known| known.leader.is_some()).await.expect("running");
    despite_elections(async || members[leader].node.barrier().await).await.expect("read barrier passes");
    let state = members[leader].node.state();
    assert!(state.get(&key("ahead")).is_some() && state.get(&key("fenced")).is_none());
    let late = members[leader].node.propose(&Transaction { fence: Some(term), ..create("late", 10) }).await;
    assert!(
        matches!(
            late,
            Err(ProposeError::NotLeading) | Ok(TransactionReply::Refused(RefusalReason::Fenced { .. }))
        ),
        "{late:?}"
    );
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn isolated_follower_reports_no_leader() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let members = start_three(&dir).await;
    let leader = wait_for_leader(&members).await;
    let follower = &members[(leader + 1) % 3];
    let known = || follower.node.leadership().borrow().leader.clone();
    eventually("the follower knows the leader", || known().is_some()).await;
    let isolation = Isolation::new(cluster_id(dir.path()), follower.id);
    follower.allow_elections();
    eventually("the follower knows no leader", || known().is_none()).await;
    let why = follower.node.barrier().await.expect_err("there is no majority").to_string();
    assert_eq!(why, "no leader can be reached: no majority of the masters answers");
    drop(isolation);
    eventually("the follower knows the leader again", || known().is_some()).await;
    follower.node.propose(&create("again", 10)).await.expect("write succeeds");
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_continue_during_a_leader_change() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let mut members = start_three(&dir).await;
    let leader = wait_for_leader(&members).await;
    let killed = members.remove(leader);
    members.iter().for_each(TestMember::allow_elections);
    let write = async |writer: usize| {
        let mut acknowledged = Vec::new();
        for number in 0..40 {
            let name = format!("w-{writer}-{number}");
            match members[writer % 2].node.propose(&create(&name, 50)).await {
                Ok(_) => acknowledged.push(name),
                // The write was in flight when the leader died.
                Err(ProposeError::Unknown(_)) => {}
                Err(error) => panic!("{name}: {error}"),
            }
        }
        acknowledged
    };
    let (acknowledged, _) = tokio::join!(futures::future::join_all((0..8).map(write)), killed.stop());
    let acknowledged: Vec<String> = acknowledged.into_iter().flatten().collect();
    assert!(acknowledged.len() > 8 * 30, "{}", acknowledged.len());
    for reader in &members {
        despite_elections(async || reader.node.barrier().await).await.expect("read barrier passes");
        let state = reader.node.state();
        let lost: Vec<&String> = acknowledged.iter().filter(|name| state.get(&key(name)).is_none()).collect();
        assert_eq!(lost, Vec::<&String>::new());
    }
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopped_master_reports_the_reason() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let single = start_single(dir.path(), 1).await;
    let mut leadership = single.node.leadership();
    single.node.stop().await;
    let why = tokio::time::timeout(TIMEOUT, single.node.stopped()).await.expect("ends");
    assert!(!why.is_empty());
    // Drop the guard that `wait_for` returns, because it blocks the sender.
    leadership.wait_for(|leadership| leadership.leading.is_none()).await.map(drop).expect("leadership ends");
    let refused = single.node.propose(&create("late", 10)).await;
    assert_matches!(refused, Err(ProposeError::Stopped(_)), "{refused:?}");
    single.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn proposals_of_a_stopped_leader_have_an_unknown_outcome() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let members = start_three(&dir).await;
    let leader = wait_for_leader(&members).await;
    let node = &members[leader].node;
    let last_log_index = || node.handle.raft.metrics().borrow_watched().last_log_index;
    let before = last_log_index();
    let isolation = Isolation::new(cluster_id(dir.path()), members[leader].id);
    let transaction = create("under-way", 10);
    let stop_leader = async {
        eventually("the entry is in the leader's log", || last_log_index() > before).await;
        node.stop().await;
    };
    let (outcome, ()) = tokio::join!(node.propose(&transaction), stop_leader);
    assert_matches!(outcome, Err(ProposeError::Unknown(_)), "{outcome:?}");
    // Later proposals are known not to be written.
    let late = node.propose(&transaction).await;
    assert_matches!(late, Err(ProposeError::Stopped(_)), "{late:?}");
    drop(isolation);
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_restarts_while_a_copy_of_its_listener_is_open() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let listener = bind();
    let _copy = listener.as_fd().try_clone_to_owned().expect("a copy");
    let member = TestMember::start(dir.path(), 1, listener, false).await.expect("starts");
    member.node.bootstrap(member.member.clone()).await.expect("cluster is bootstrapped");
    let restarted = member.stop().await.restart(&dir).await;
    wait_for_leader(&[&restarted]).await;
    restarted.stop().await;
}
