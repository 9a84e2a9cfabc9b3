//! The history of changes among several members: its gaps, and the copy for a member that has lost it.

use xebec_history::RecordScope::{self, Change, Cluster};

use super::*;
use crate::HistoryLimits;

async fn write(member: &TestMember, name: &str, is_unattributed: bool) {
    let author = (!is_unattributed).then(Box::default);
    member.node.propose(&Transaction { author, is_unattributed, ..create(name, 1) }).await.expect("applied");
}

fn records(member: &TestMember, revision: u64) -> Vec<(u64, RecordScope)> {
    member.node.handle.history.export(revision).map(|record| (record.revision, record.scope())).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_entry_of_an_earlier_release_ends_a_gap_on_every_member() {
    let dir = TempDir::new().expect("a folder");
    let members = start_three(&dir).await;
    for (name, is_unattributed) in [("before", false), ("unknown", true), ("after", false)] {
        write(&members[1], name, is_unattributed).await;
    }
    for member in members {
        eventually("the writes", || member.node.state().revision() == 3).await;
        assert_eq!(records(&member, 3), [(1, Change), (2, Cluster), (3, Change)]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_history_is_copied_from_the_member_that_has_most() {
    let dir = TempDir::new().expect("a folder");
    let mut members = start_three(&dir).await;
    write(&members[0], "one", false).await;
    write(&members[0], "two", false).await;
    eventually("the writes", || members.iter().all(|member| member.node.state().revision() == 2)).await;
    let gap = xebec_history::HistoryRecord::cluster_gap(2, 0);
    members[0].node.handle.history.import([Ok(gap)], 2).expect("stored");

    let third = members.remove(2).stop().await;
    std::fs::remove_dir_all(dir.path().join("m3/state/history")).expect("removed");
    let third = third.restart(&dir).await;
    third
        .node
        .set_history_limits(Some(HistoryLimits { age: jiff::SignedDuration::MAX, bytes: 1 << 20 }))
        .await;
    eventually("a copy without a gap", || records(&third, 2) == [(1, Change), (2, Change)]).await;
}
