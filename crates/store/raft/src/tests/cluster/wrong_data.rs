//! Members whose folder is set back, damaged or different get their data anew from the others.

use std::fs;
use std::process::Command;

use super::partition::Isolation;
use super::*;
use crate::{MemberAnswer, MemberProblem};

/// Three members that know that they are not alone: the leader, then its followers.
async fn start_replicated(dir: &TempDir) -> [TestMember; 3] {
    let mut members = start_three(dir).await;
    eventually("all know the others", || {
        (1..=3).all(|id| dir.path().join(format!("m{id}/replicated")).exists())
    })
    .await;
    let leader = wait_for_leader(&members).await;
    members.swap(0, leader);
    members.try_into().ok().expect("three members")
}

/// Copies the folder of a member while it is stopped.
async fn take_copy(dir: &TempDir, member: TestMember) -> TestMember {
    let stopped = member.stop().await;
    let copied = Command::new("cp")
        .arg("-a")
        .arg(format!("m{}", stopped.id))
        .arg("copy")
        .current_dir(dir.path())
        .status();
    assert!(copied.expect("cp runs").success());
    stopped.restart(dir).await
}

fn set_back(dir: &TempDir, id: u64) {
    let folder = dir.path().join(format!("m{id}"));
    fs::remove_dir_all(&folder).expect("removed");
    fs::rename(dir.path().join("copy"), folder).expect("moved");
}

/// Writes an object, and waits until `member` has it on its disk and has told the others.
async fn write_through(member: &TestMember, name: &str) {
    despite_elections(async || member.node.propose(&create(name, 10)).await).await.expect("accepted");
    let position = || member.node.statistics().report;
    eventually("it is on disk", || position().position.expect("known").index == position().applied_index)
        .await;
    member.node.ask_members().await;
}

async fn assert_healed(members: [TestMember; 3], present: &[&str]) {
    eventually("all vote", || members.iter().all(|member| !member.node.is_rebuilding())).await;
    members.iter().for_each(TestMember::allow_elections);
    wait_for_leader(&members).await;
    for member in &members {
        // A member that has long been without a leader fails at once until it hears of the new one.
        eventually("it knows the leader", || member.node.leadership().borrow().leader.is_some()).await;
        despite_elections(async || member.node.barrier().await).await.expect("read barrier passes");
        let state = member.node.state();
        assert_eq!(Vec::from_iter(state.list("configmaps", None).map(|(_, name, _)| &**name)), present);
    }
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn follower_that_was_set_back_catches_up() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let [leader, follower, third] = start_replicated(&dir).await;
    let follower = take_copy(&dir, follower).await;
    write_through(&follower, "later").await;
    let stopped = follower.stop().await;
    set_back(&dir, stopped.id);
    assert_healed([leader, stopped.restart(&dir).await, third], &["later"]).await;
}

/// For all it knows, only the absent leader has what it has forgotten.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn follower_that_was_set_back_elects_nobody() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let [leader, follower, third] = start_replicated(&dir).await;
    let follower = take_copy(&dir, follower).await;
    write_through(&follower, "later").await;
    let follower = follower.stop().await;
    let leader = leader.stop().await;
    set_back(&dir, follower.id);
    third.allow_elections();
    // Its network comes up after its first round of reports.
    let isolation = Isolation::new(cluster_id(dir.path()), follower.id);
    let follower = follower.restart(&dir).await;
    follower.node.ask_members().await;
    assert!(follower.node.handle.check_may_vote(third.id).is_err());
    drop(isolation);
    eventually("it knows", || follower.node.is_rebuilding()).await;
    assert!(third.node.barrier().await.is_err(), "one voter is no majority");
    let problems =
        third.node.ask_members().await.into_iter().filter_map(|(_, answer)| MemberAnswer::problem(&answer));
    assert_eq!(problems.filter(|problem| *problem == MemberProblem::Rebuilding).count(), 1);
    assert_healed([leader.restart(&dir).await, follower, third], &["later"]).await;
}

/// Nobody who is left knows that the follower had the write.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_with_entries_that_a_majority_lost_rebuilds() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let [leader, follower, third] = start_replicated(&dir).await;
    let follower = take_copy(&dir, follower).await;
    let third = third.stop().await;
    for name in ["lost-1", "lost-2", "lost-3"] {
        write_through(&follower, name).await;
    }
    let leader = leader.stop().await;
    let follower = follower.stop().await;
    set_back(&dir, follower.id);
    let follower = follower.restart(&dir).await;
    let third = third.restart(&dir).await;
    wait_for_leader(&[&follower, &third]).await;
    write_through(&third, "new").await;
    let returned = leader.restart(&dir).await;
    assert!(returned.node.barrier().await.is_err(), "it serves no read");
    assert_eq!(returned.node.stopped().await, "it has applied entries that the leader does not have");
    assert!(returned.node.needs_rebuild());
    returned.stop().await;
    assert_healed([leader.restart(&dir).await, follower, third], &["new"]).await;
    assert!(dir.path().join(format!("m{}/state/aside/db", leader.id)).exists());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_with_other_objects_is_found_under_load() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let [leader, follower, third] = start_replicated(&dir).await;
    write_through(&follower, "busy").await;
    let stopped = follower.stop().await;
    {
        let folder = dir.path().join(format!("m{}", stopped.id));
        let cipher = RecordCipher::default();
        let mut stores =
            crate::node::stores::OpenStores::open(&folder, "m", &cipher, true, QUICK).expect("opens");
        stores.applied.state.apply(&create("invented", 10), 1);
        stores.store.replace(stores.applied);
    }
    let isolation = Isolation::new(cluster_id(dir.path()), stopped.id);
    let wrong = stopped.restart(&dir).await;
    drop(isolation);
    let write = async || leader.node.propose(&overwrite("busy", 10)).await;
    let load = async { while despite_elections(&write).await.is_ok() {} };
    tokio::select! {
        why = wrong.node.stopped() => assert_eq!(why, "its objects differ from those of a majority of the masters"),
        _ = tokio::time::timeout(TIMEOUT, load) => panic!("the difference was not found"),
    }
    wrong.stop().await;
    assert_healed([leader, stopped.restart(&dir).await, third], &["busy"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damaged_member_rebuilds_and_a_single_one_says_so() {
    let flip_bit = |folder: &Path| {
        let path = folder.join("log/0000000000000000.wal");
        let mut bytes = fs::read(&path).expect("read");
        bytes[20] ^= 1;
        fs::write(path, bytes).expect("written");
    };
    let dir = tempfile::tempdir().expect("temporary folder");
    let [leader, follower, third] = start_replicated(&dir).await;
    write_through(&follower, "kept").await;
    let stopped = follower.stop().await;
    flip_bit(&dir.path().join(format!("m{}", stopped.id)));
    assert_healed([leader, stopped.restart(&dir).await, third], &["kept"]).await;

    let single = start_single(dir.path(), 9).await;
    write_through(&single, "kept").await;
    single.stop().await;
    let folder = dir.path().join("m9");
    flip_bit(&folder);
    let refusal = TestMember::start(dir.path(), 9, bind(), true).await.err().expect("refused").to_string();
    assert!(
        refusal.contains("the log has lost acknowledged writes at its start")
            && refusal.contains("xebec recover"),
        "{refusal}"
    );
    let state = crate::read_state_without_log(&folder, "m9", &RecordCipher::default()).expect("read").state;
    assert!(state.get(&key("kept")).is_some());
}
