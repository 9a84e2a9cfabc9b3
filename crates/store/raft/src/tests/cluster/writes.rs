//! Writes and reads through any member, including lagging and restarted ones.

use std::assert_matches;

use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_member_serves_writes_and_linearizable_reads() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let members = start_three(&dir).await;
    for (index, member) in members.iter().enumerate() {
        let name = format!("from-{index}");
        let reply = member.node.propose(&create(&name, 10)).await.expect("accepted");
        assert_matches!(reply, TransactionReply::Applied { .. });
        assert!(member.node.state().get(&key(&name)).is_some(), "an acknowledged write is visible locally");
        let again = member.node.propose(&create(&name, 10)).await.expect("answered");
        assert_matches!(again, TransactionReply::Refused(RefusalReason::Precondition { index: 0, .. }));
        for reader in &members {
            reader.node.barrier().await.expect("read barrier passes");
            assert!(reader.node.state().get(&key(&name)).is_some());
        }
    }
    let hashes: Vec<u64> = members.iter().map(|member| member.node.state().hash()).collect();
    assert!(hashes.iter().all(|hash| *hash == hashes[0]));
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_of_a_followers_concurrent_proposals_gets_its_own_reply() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let members = start_three(&dir).await;
    let follower = &members[(wait_for_leader(&members).await + 1) % 3].node;
    follower.propose(&create("taken", 10)).await.expect("accepted");
    let writes = (0..300).map(|number| async move {
        let name = if number % 7 == 0 { "taken".to_owned() } else { number.to_string() };
        let bytes = if number % 100 == 0 { 100_000 } else { 10 };
        let reply = follower.propose(&create(&name, bytes)).await.expect("answered");
        let revision = follower.state().get(&key(&name)).expect("it is visible locally").revision;
        let expected = match number % 7 {
            0 => TransactionReply::Refused(RefusalReason::Precondition { index: 0, found: Some(revision) }),
            _ => TransactionReply::Applied { revisions: vec![revision] },
        };
        assert_eq!(reply, expected);
    });
    futures::future::join_all(writes).await;
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn offline_member_catches_up_from_a_snapshot() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let mut members = start_three(&dir).await;
    let leader = wait_for_leader(&members).await;
    let offline = members.remove((leader + 1) % 3).stop().await;
    let leader = wait_for_leader(&members).await;
    // More than the log keeps, and larger than a chunk.
    for _ in 0..30 {
        members[leader].node.propose(&overwrite("large", 1 << 20)).await.expect("accepted");
    }
    eventually("the log is purged", || members[leader].purged().is_some()).await;
    for round in 0..3 {
        let writes = (0..50).map(|i| {
            let transaction = create(&format!("w-{round}-{i}"), 20);
            let node = &members[leader].node;
            async move { node.propose(&transaction).await.expect("accepted") }
        });
        futures::future::join_all(writes).await;
    }
    let restarted = offline.restart(&dir).await;
    let expected = members[leader].node.state().revision();
    let seen = expected - 100;
    let mut revisions = restarted.node.revisions();
    tokio::time::timeout(TIMEOUT, revisions.wait_for(|revision| *revision >= expected))
        .await
        .expect("catches up")
        .expect("running");
    assert_eq!(restarted.node.state().hash(), members[leader].node.state().hash());
    // A watch can resume on this member.
    let events = |member: &TestMember| {
        member.node.state().events_after("configmaps", seen).expect("events are retained")
    };
    assert_eq!(events(&restarted).len(), 100);
    assert_eq!(events(&restarted), events(&members[leader]));
    for member in members.into_iter().chain([restarted]) {
        member.stop().await;
    }
    for member in 1..=3 {
        let blobs =
            std::fs::read_dir(dir.path().join(format!("m{member}/state/blobs"))).map_or(0, Iterator::count);
        assert_eq!(blobs, 0, "sled must create no blobs, because it never syncs them");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restart_restores_the_state() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let single = start_single(dir.path(), 1).await;
    for i in 0..20 {
        single.node.propose(&create(&format!("w-{i}"), 100_000)).await.expect("accepted");
    }
    let before = single.node.state();
    let again = single.stop().await.restart(&dir).await;
    wait_for_leader(std::slice::from_ref(&again)).await;
    let after = again.node.state();
    assert_eq!((after.revision(), after.hash()), (before.revision(), before.hash()));
    // A watch can resume after the restart.
    let seen = before.revision() - 5;
    assert_eq!(after.events_after("configmaps", seen), before.events_after("configmaps", seen));
    assert_eq!(after.events_after("configmaps", seen).expect("events are retained").len(), 5);
    again.stop().await;
}

/// Each member gets two threads, as a master does. With fewer, the members' work on 16 MiB can occupy all
/// threads at once and delay the heartbeats.
#[tokio::test(flavor = "multi_thread", worker_threads = 6)]
async fn oversized_transaction_is_refused() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let members = start_three(&dir).await;
    let large = create("large", crate::MAX_TRANSACTION_BYTES);
    for member in &members {
        let refused = member.node.propose(&large).await.expect_err("refused").to_string();
        assert!(refused.ends_with("exceeds the limit of 16777216"), "{refused}");
    }
    let largest = create("largest", crate::MAX_TRANSACTION_BYTES - 200);
    members[0].node.propose(&largest).await.expect("just fits");
    for member in &members {
        member.node.barrier().await.expect("read barrier passes");
        assert!(member.node.state().get(&key("largest")).is_some());
    }
    for member in members {
        member.stop().await;
    }
}
