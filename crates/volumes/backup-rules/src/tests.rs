//! A seeded simulation of a cluster, its nodes, its target and a rehearsal beside it, which holds
//! [the invariants](crate#invariants).
//!
//! Each decision is the crate's own. The simulation only carries it out, as the leader does, and knows what no cluster
//! knows: the true time, and what each copy really has. `XEBEC_BACKUP_SEEDS` says how many seeds run.

mod backups;
mod broken_rules;
mod claims;
mod group_restore;
mod world;

use expect_test::expect;

use self::broken_rules::BrokenRule;
use self::world::World;

const EVENTS_PER_SEED: usize = 120;
const DEFAULT_SEEDS: u64 = 300;

/// An invariant that does not hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Violation {
    DamagedBackupIsListedAsGood,
    LastGoodBackupExpires,
    SecondWriter,
    PodStartsOnOlderCopy,
    PodStartsOnOtherData,
    PodStartsOnTwoInstants,
    UnprotectedClaimIsHealthy,
    FirstBackupIsLate,
}

/// The error has the events up to the violation.
fn simulate(seed: u64, broken: Option<BrokenRule>) -> Result<(), (Violation, Vec<String>)> {
    let mut world = World::new(seed, broken);
    (0..EVENTS_PER_SEED).try_for_each(|_| world.advance()).map_err(|violation| (violation, world.events))
}

#[test]
#[allow(clippy::disallowed_methods, reason = "only the number of seeds comes from outside")]
fn the_invariants_hold() {
    let seeds =
        std::env::var("XEBEC_BACKUP_SEEDS").map_or(DEFAULT_SEEDS, |text| text.parse().expect("a number"));
    for seed in 0..seeds {
        if let Err((violation, events)) = simulate(seed, None) {
            panic!("seed {seed}: {violation:?} after\n{}", events.join("\n"));
        }
    }
}

#[test]
fn each_rule_is_needed() {
    let describe = |rule: &BrokenRule| {
        let violation = (0..DEFAULT_SEEDS).find_map(|seed| simulate(seed, Some(*rule)).err());
        format!("{rule:?}: {:?}\n", violation.unwrap_or_else(|| panic!("nothing needs {rule:?}")).0)
    };
    expect![[r#"
        NameIsNoIdentity: LastGoodBackupExpires
        UndoKeepsOrigin: PodStartsOnOlderCopy
        ClockIsNoOrder: PodStartsOnOlderCopy
        CheckFirst: DamagedBackupIsListedAsGood
        LostBackupIsRepeated: UnprotectedClaimIsHealthy
        SoundGoesFirst: PodStartsOnTwoInstants
        OneWriter: SecondWriter
        OtherClusterIsForeign: PodStartsOnOtherData
        FirstBackupAtOnce: FirstBackupIsLate
        NoBackupIsUnprotected: UnprotectedClaimIsHealthy
        AskAllNodes: PodStartsOnOlderCopy
        WaitForSilentNodes: PodStartsOnOlderCopy
        OneStop: PodStartsOnTwoInstants
    "#]]
    .assert_eq(&String::from_iter(BrokenRule::ALL.iter().map(describe)));
}
