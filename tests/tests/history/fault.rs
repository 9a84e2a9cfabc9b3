//! The faults that are injected while clients write. Each affects one master, so a majority always
//! remains.

use anyhow::ensure;
use xebec_tests::masters::Masters;

use crate::history_round::HistoryRound;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// The leader is killed and starts again.
    LeaderKilled,
    /// The leader is suspended for longer than the election timeout, then resumes unaware of it.
    LeaderFrozen,
    /// A follower is suspended, then resumes with stale state.
    FollowerFrozen,
}

impl Fault {
    pub(crate) const ALL: [Self; 3] = [Self::LeaderKilled, Self::LeaderFrozen, Self::FollowerFrozen];

    /// Injects the fault, reverts it, and waits until every master responds again.
    pub(crate) fn inject(self, masters: &mut Masters, round: &HistoryRound) {
        let leader = masters.eventually("a leader", || masters.xctl().leader());
        let other = masters.names().into_iter().find(|name| *name != leader).expect("there is a follower");
        match self {
            Self::LeaderKilled => {
                masters.kill(&leader);
                wait_for_new_leader(masters, &leader, &other);
                round.wait_for_progress(masters);
                masters.start(&leader);
            }
            Self::LeaderFrozen => {
                masters.freeze(&leader);
                wait_for_new_leader(masters, &leader, &other);
                round.wait_for_progress(masters);
                masters.thaw(&leader);
            }
            Self::FollowerFrozen => {
                masters.freeze(&other);
                round.wait_for_progress(masters);
                masters.thaw(&other);
            }
        }
        masters.eventually("every master to respond", || {
            masters.names().iter().try_for_each(|name| masters.xctl_for(name).leader().map(drop))
        });
    }
}

/// Waits until the master `other` reports a leader other than `old`.
fn wait_for_new_leader(masters: &Masters, old: &str, other: &str) {
    let xctl = masters.xctl_for(other);
    masters.eventually("another leader", || {
        let leader = xctl.leader()?;
        ensure!(leader != old, "{old} still leads");
        Ok(())
    });
}
