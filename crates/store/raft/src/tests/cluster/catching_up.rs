//! The size of a folder under load, and members that fall behind the log.

use super::partition::SnapshotInterruptions;
use super::slow_disk::HangingDisk;
use super::*;
use crate::disk::space::used_bytes;
use crate::tests::damage::incompressible;

const MIB: u64 = 1 << 20;

fn log_bytes(dir: &Path, member: &TestMember) -> u64 {
    used_bytes(&dir.join(format!("m{}/log", member.id)))
}

async fn wait_until_equal(member: &TestMember, leader: &TestMember) {
    eventually("the member catches up", || member.node.state().hash() == leader.node.state().hash()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn folder_gives_its_space_back() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let single = start_single(dir.path(), 1).await;
    let names = || (0..150).map(|number| number.to_string());
    for name in names() {
        let operations = vec![Operation::Put(key(&name), incompressible(500_000))];
        single.node.propose(&Transaction { operations, ..Transaction::default() }).await.expect("accepted");
    }
    let state_file = || std::fs::metadata(dir.path().join("m1/state/db")).map_or(u64::MAX, |file| file.len());
    eventually("the state is written", || state_file() > 70 * MIB).await;
    let operations = names().skip(1).map(|name| Operation::Delete(key(&name))).collect();
    single.node.propose(&Transaction { operations, ..Transaction::default() }).await.expect("accepted");
    eventually("the state shrinks", || state_file() < 40 * MIB).await;
    eventually("the log shrinks", || log_bytes(dir.path(), &single) < 41 * MIB).await;
    let hash = single.node.state().hash();
    let again = single.stop().await.restart(&dir).await;
    again.node.barrier().await.expect("a leader");
    assert_eq!(again.node.state().hash(), hash);
    again.stop().await;
}

#[tokio::test]
async fn concurrent_proposals_share_their_syncs_and_get_their_own_replies() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let single = start_single(dir.path(), 1).await;
    single.node.propose(&create("taken", 1)).await.expect("accepted");
    let syncs = || single.node.handle.log.status.syncs.load(std::sync::atomic::Ordering::Relaxed);
    let before = syncs();
    let transactions = ["a", "taken", "b", "a", "c", "d", "e", "f"].map(|name| create(name, 1));
    let replies = futures::future::try_join_all(transactions.iter().map(|it| single.node.propose(it)))
        .await
        .expect("answered");
    let refused = replies
        .iter()
        .enumerate()
        .filter(|(_, reply)| matches!(reply, xebec_state::TransactionReply::Refused(_)));
    assert_eq!((refused.map(|(index, _)| index).collect::<Vec<_>>(), syncs() - before), (vec![1, 3], 1));
    single.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn interrupted_snapshot_resumes() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let leader = start_single(dir.path(), 1).await;
    for number in 0..30 {
        leader.node.propose(&create(&number.to_string(), 1 << 20)).await.expect("accepted");
    }
    eventually("the log is purged", || leader.purged().is_some()).await;
    // Without resuming, no attempt would get beyond the fourth part.
    let interruptions = SnapshotInterruptions::new(cluster_id(dir.path()), 4);
    let learner = TestMember::start(dir.path(), 2, bind(), false).await.expect("starts");
    leader.node.add_learner(learner.id, learner.member.clone()).await.expect("added");
    wait_until_equal(&learner, &leader).await;
    assert_eq!(interruptions.parts(), 30 + 1, "each part arrives once");
    for member in [leader, learner] {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hanging_disk_of_a_follower_does_not_hold_the_log() {
    assert_purges_beside_a_hanging_disk(None).await;
}

/// The follower cannot even save the new term, and the new leader does not know which entries it has.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hanging_disk_of_a_follower_does_not_hold_the_log_of_the_next_leader() {
    assert_purges_beside_a_hanging_disk(Some(30)).await;
}

/// Writes 60 MiB while one follower's disk hangs. The leader hands over before the write `transfer_at`.
async fn assert_purges_beside_a_hanging_disk(transfer_at: Option<u32>) {
    let dir = tempfile::tempdir().expect("temporary folder");
    let members = start_three(&dir).await;
    let [first, second, follower] = &members[..] else { panic!("three members") };
    let hanging = HangingDisk::new(follower.node.handle.log.status.clone());
    members.iter().for_each(TestMember::allow_elections);
    for number in 0..60 {
        if transfer_at == Some(number) {
            despite_elections(async || first.node.transfer(Some(second.id)).await).await.expect("it starts");
        }
        let write = async || first.node.propose(&overwrite("busy", 1 << 20)).await;
        despite_elections(write).await.expect("two are a quorum");
    }
    // Either may lead by now.
    for healthy in [first, second] {
        eventually("the log is purged", || log_bytes(dir.path(), healthy) < 41 * MIB).await;
    }
    drop(hanging);
    wait_until_equal(follower, first).await;
    for member in members {
        member.stop().await;
    }
}
