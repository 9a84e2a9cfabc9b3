//! The week after which an upgrade finishes by itself. Pure.
//!
//! Its beginning is a record in the state, so it outlives restarts and leaders and costs one write. The record is
//! deleted when the leader sees a host on an earlier release, when a master starts after another release has run on its
//! folder, and by a restore. An earlier release neither reads nor changes it.

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use xebec_raft::FeatureLevel;
use xebec_state::{Key, Operation, State, Transaction};

use xebec_apiserver::store::put_json;

const WEEK: SignedDuration = SignedDuration::from_hours(7 * 24);
/// How long a leader must itself have seen all hosts upgraded. A master that has just come from an earlier release needs
/// a moment to delete the record.
const SETTLING_TIME: SignedDuration = SignedDuration::from_mins(1);
/// A beginning that is further ahead comes from a wrong clock, and would put the end off for as long.
const MAX_CLOCK_SKEW: SignedDuration = SignedDuration::from_hours(24);

/// Whether the hosts allow the end of an upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HostReadiness {
    /// A master or a node runs an earlier release.
    Earlier,
    /// None is known to, but a master is silent.
    Unknown,
    /// All run this release.
    Upgraded,
}

/// The stored beginning of the week.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct UpgradeCountdown {
    /// The feature level that it leads to. The record of an earlier upgrade does not count.
    level: u32,
    since: Timestamp,
}

/// What the leader does about an unfinished upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CountdownStep {
    Wait,
    Begin,
    Cancel,
    Finish,
}

impl UpgradeCountdown {
    pub(crate) fn new(since: Timestamp) -> Self {
        Self { level: FeatureLevel::SUPPORTED.0, since }
    }

    /// The countdown to the level of this release, if one runs.
    pub(crate) fn read(state: &State) -> Option<Self> {
        let stored: Self = serde_json::from_slice(&state.get(&key())?.value).ok()?;
        (stored.level == FeatureLevel::SUPPORTED.0).then_some(stored)
    }

    pub(crate) fn end(self) -> Timestamp {
        self.since.checked_add(WEEK).unwrap_or(Timestamp::MAX)
    }

    pub(crate) fn to_transaction(self) -> Transaction {
        Transaction { operations: vec![put_json(key(), &self)], ..Transaction::default() }
    }

    pub(crate) fn cancellation() -> Transaction {
        Transaction { operations: vec![Operation::Delete(key())], ..Transaction::default() }
    }
}

impl CountdownStep {
    /// `upgraded_for` is how long this leader has seen [`HostReadiness::Upgraded`] without a break.
    pub(crate) fn decide(
        countdown: Option<UpgradeCountdown>,
        hosts: HostReadiness,
        upgraded_for: SignedDuration,
        now: Timestamp,
    ) -> Self {
        match (hosts, countdown) {
            (HostReadiness::Earlier, Some(_)) => Self::Cancel,
            // A master is silent at each of its restarts, so that does not cancel the week.
            (HostReadiness::Earlier, None) | (HostReadiness::Unknown, _) => Self::Wait,
            (HostReadiness::Upgraded, None) => Self::Begin,
            (HostReadiness::Upgraded, Some(countdown)) => {
                if countdown.since.duration_since(now) > MAX_CLOCK_SKEW {
                    Self::Begin
                } else if now >= countdown.end() && upgraded_for >= SETTLING_TIME {
                    Self::Finish
                } else {
                    Self::Wait
                }
            }
        }
    }
}

fn key() -> Key {
    Key::new("xebec/cluster", "", "upgrade-countdown")
}

#[cfg(test)]
mod tests {
    use super::CountdownStep::{Begin, Cancel, Finish, Wait};
    use super::HostReadiness::{Earlier, Unknown, Upgraded};
    use super::*;

    const NOW: Timestamp = Timestamp::constant(1_800_000_000, 0);

    #[test]
    fn upgrade_finishes_after_a_week_without_an_earlier_host() {
        for (case, age_hours, hosts, upgraded_seconds, expected) in [
            ("hosts are left", None, Earlier, 0, Wait),
            ("a silent master may be left", None, Unknown, 0, Wait),
            ("the last host is upgraded", None, Upgraded, 0, Begin),
            ("the last hour", Some(167), Upgraded, 600, Wait),
            ("the week is over", Some(168), Upgraded, 600, Finish),
            ("a new leader", Some(900), Upgraded, 59, Wait),
            ("that leader after a minute", Some(900), Upgraded, 60, Finish),
            ("a master restarts", Some(5), Unknown, 0, Wait),
            ("a master is silent at the end", Some(900), Unknown, 0, Wait),
            ("a host goes back", Some(5), Earlier, 0, Cancel),
            ("a host is back at the end", Some(900), Earlier, 0, Cancel),
            ("the last leader's clock is a little ahead", Some(-1), Upgraded, 600, Wait),
            ("the last leader's clock was wrong", Some(-900), Upgraded, 600, Begin),
        ] {
            let countdown =
                age_hours.map(|hours| UpgradeCountdown::new(NOW - SignedDuration::from_hours(hours)));
            let upgraded_for = SignedDuration::from_secs(upgraded_seconds);
            assert_eq!(CountdownStep::decide(countdown, hosts, upgraded_for, NOW), expected, "{case}");
        }
    }

    #[test]
    fn only_the_record_of_this_release_counts() {
        let mut state = State::default();
        let mut read_after = |transaction: Transaction| {
            state.apply(&transaction, 0);
            UpgradeCountdown::read(&state)
        };
        let own = UpgradeCountdown::new(NOW);
        assert_eq!(read_after(UpgradeCountdown { level: own.level - 1, ..own }.to_transaction()), None);
        assert_eq!(read_after(own.to_transaction()), Some(own));
        assert_eq!(read_after(UpgradeCountdown::cancellation()), None);
    }
}
