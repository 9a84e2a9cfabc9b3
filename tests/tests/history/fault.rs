//! What befalls the masters while clients write: one at a time, so that there is a majority all along.

use anyhow::ensure;
use xebec_tests::masters::Masters;

use crate::history_round::HistoryRound;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// The leader is killed and starts again.
    LeaderKilled,
    /// The leader stands still for longer than the others wait for it, and goes on as if nothing had been.
    LeaderFrozen,
    /// Another master stands still, and answers from an old state if it does not ask.
    FollowerFrozen,
}

impl Fault {
    pub(crate) const ALL: [Self; 3] = [Self::LeaderKilled, Self::LeaderFrozen, Self::FollowerFrozen];

    /// Returns once it is over, and every master takes part again.
    pub(crate) fn inject(self, masters: &mut Masters, round: &HistoryRound) {
        let leader = masters.eventually("a leader", || masters.xctl().leader());
        let other = masters.names().into_iter().find(|name| *name != leader).expect("three masters");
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
        masters.eventually("every master answers", || {
            masters.names().iter().try_for_each(|name| masters.xctl_for(name).leader().map(drop))
        });
    }
}

/// Waits until the others have a leader of their own.
fn wait_for_new_leader(masters: &Masters, old: &str, other: &str) {
    let xctl = masters.xctl_for(other);
    masters.eventually("another leader", || {
        let leader = xctl.leader()?;
        ensure!(leader != old, "{old} still leads");
        Ok(())
    });
}
