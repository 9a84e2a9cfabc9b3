//! Leadership while disks are slow to write a large entry.

use std::sync::{Arc, Condvar, Mutex};
use std::time::Duration;

use openraft::EntryPayload;

use super::*;
use crate::log::writer::{LogWrite, WriterStatus};

/// Writes of an object with this name are delayed. No other test uses it.
const SLOW_OBJECT: &str = "slow-to-write";
/// Longer than the leader's lease and the followers' election timeout.
const WRITE_DELAY: Duration = Duration::from_millis(2_000);

static HANGING: Mutex<Vec<Arc<WriterStatus>>> = Mutex::new(Vec::new());
static RELEASED: Condvar = Condvar::new();

/// Blocks the writes of one log, until the guard is dropped.
pub(super) struct HangingDisk(Arc<WriterStatus>);

impl HangingDisk {
    pub(super) fn new(log: Arc<WriterStatus>) -> Self {
        HANGING.lock().expect("lock is not poisoned").push(log.clone());
        Self(log)
    }
}

impl Drop for HangingDisk {
    fn drop(&mut self) {
        HANGING.lock().expect("lock is not poisoned").retain(|log| !Arc::ptr_eq(log, &self.0));
        RELEASED.notify_all();
    }
}

/// Called by the log's writer before it writes.
pub(crate) fn delay_slow_writes(writes: &[LogWrite], log: &WriterStatus) {
    let hangs = |all: &mut Vec<Arc<WriterStatus>>| all.iter().any(|hanging| std::ptr::eq(&**hanging, log));
    drop(RELEASED.wait_while(HANGING.lock().expect("lock is not poisoned"), hangs));
    let holds_slow =
        |command: &[u8]| command.windows(SLOW_OBJECT.len()).any(|part| part == SLOW_OBJECT.as_bytes());
    let is_slow = writes.iter().flat_map(|write| &write.entries).any(|entry| match &entry.payload {
        // The name comes first.
        EntryPayload::Normal(command) => holds_slow(&command.0[..command.0.len().min(200)]),
        EntryPayload::Blank | EntryPayload::Membership(_) => false,
    });
    if is_slow {
        std::thread::sleep(WRITE_DELAY);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_keeps_its_term_while_disks_are_slow() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let members = start_three(&dir).await;
    let leader = wait_for_leader(&members).await;
    let mut leadership = members[leader].node.leadership();
    let term = leadership.borrow_and_update().leading;
    // That no election happens is the point of this test.
    members.iter().for_each(TestMember::allow_elections);
    // Larger than the log cache.
    members[leader].node.propose(&create(SLOW_OBJECT, 9 << 20)).await.expect("write succeeds");
    assert_eq!(members[leader].node.leadership().borrow().leading, term, "the leader keeps its term");
    for member in &members {
        member.node.barrier().await.expect("read barrier passes");
        assert_eq!(Some(member.node.leadership().borrow().term), term);
    }
    for member in members {
        member.stop().await;
    }
}
