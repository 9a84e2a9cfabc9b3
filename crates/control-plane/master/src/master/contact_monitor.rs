//! Finds out whether this master is cut off from the majority.
//!
//! One test covers every cause. Like a read barrier, it passes only if this master reaches a leader, that leader reaches a
//! majority, and this master applies what they have committed. So it fails behind a link that is cut in either
//! direction, on a deposed leader, and on a follower that falls behind, as when its disk hangs.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use xebec_host::wakeups::next_tick;
use xebec_raft::ProposeError;

use crate::master::MasterContext;

/// The interval of checks that pass.
const TICK: Duration = Duration::from_millis(500);
/// Longer than an election, which must not cost every master its clients.
const LIMIT_TICKS: u32 = 5;
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// Runs until it is dropped.
pub(super) async fn run(shared: Arc<MasterContext>) {
    let contact = shared.majority_contact();
    loop {
        let is_confirmed = passes_in_time(|| shared.node.check_contact()).await;
        let was_cut_off = contact.check().is_err();
        if is_confirmed && was_cut_off {
            tracing::info!("this master keeps up with a majority again");
        } else if !is_confirmed && !was_cut_off {
            tracing::warn!(
                "this master is cut off from the majority, and sends its clients away: check the other masters, \
                 the network between the peer ports, and this master's disk"
            );
        }
        contact.record(is_confirmed);
        shared.node.set_cut_off(!is_confirmed);
        if is_confirmed {
            next_tick(TICK).await;
        }
    }
}

/// Time is counted in ticks, so that a master that was stalled itself gets a chance to catch up.
async fn passes_in_time<F: Future<Output = Result<(), ProposeError>>>(check: impl Fn() -> F) -> bool {
    let mut passed = pin!(async {
        while let Err(error) = check().await {
            tracing::trace!(%error, "a check of the contact failed");
            sleep(RETRY_INTERVAL).await;
        }
    });
    for _ in 0..LIMIT_TICKS {
        if timeout(TICK, &mut passed).await.is_ok() {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use tokio::time::{Instant, advance, sleep_until};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_master_is_cut_off_if_barriers_fail_or_hang_for_longer_than_an_election() {
        for (seconds, expected) in [(2, true), (3, false)] {
            let delay = Duration::from_secs(seconds);
            assert_eq!(passes_in_time(|| sleep(delay).map(Ok)).await, expected);
            let elected_at = Instant::now() + delay;
            let failing = || async move {
                if Instant::now() < elected_at { Err(ProposeError::NotLeading) } else { Ok(()) }
            };
            assert_eq!(passes_in_time(failing).await, expected);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_stall_of_this_master_counts_as_one_tick() {
        let stall = Duration::from_secs(60);
        let caught_up_at = Instant::now() + stall + TICK;
        let (has_passed, ()) =
            tokio::join!(passes_in_time(|| sleep_until(caught_up_at).map(Ok)), advance(stall));
        assert!(has_passed);
    }
}
