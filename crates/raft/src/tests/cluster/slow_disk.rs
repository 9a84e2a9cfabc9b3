//! Leadership while disks are slow to write a large entry.

use std::time::Duration;

use openraft::EntryPayload;

use super::*;
use crate::log::writer::{LogChanges, LogWrite};

/// What every disk hesitates over: no other test makes an object of this name.
const SLOW: &str = "slow-to-write";
/// Longer than a leader goes on without an answer, and than its followers wait for it.
const HESITATION: Duration = Duration::from_millis(1_500);

/// Called by the log's writer before it syncs.
pub(crate) fn hesitate(writes: &[LogWrite]) {
    let holds_slow = |command: &[u8]| command.windows(SLOW.len()).any(|part| part == SLOW.as_bytes());
    let is_slow = writes.iter().any(|write| match &write.changes {
        LogChanges::Append(entries) => entries.iter().any(|entry| match &entry.payload {
            // The name comes first.
            EntryPayload::Normal(command) => holds_slow(&command.0[..command.0.len().min(200)]),
            EntryPayload::Blank | EntryPayload::Membership(_) => false,
        }),
        LogChanges::Records(_) => false,
    });
    if is_slow {
        std::thread::sleep(HESITATION);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_keeps_its_term_while_disks_are_slow() {
    let dir = tempfile::tempdir().expect("a folder");
    let all = three(&dir).await;
    let leader = leader_of(&all).await;
    let mut leadership = all[leader].node.leadership();
    let term = leadership.borrow_and_update().leading;
    // Larger than what the log keeps in memory.
    all[leader].node.propose(&create(SLOW, 9 << 20)).await.expect("written in the end");
    assert_eq!(all[leader].node.leadership().borrow().leading, term, "one leader, all the time");
    for running in &all {
        running.node.barrier().await.expect("a read point");
        assert_eq!(Some(running.node.leadership().borrow().term), term);
    }
    for running in all {
        running.stop().await;
    }
}
