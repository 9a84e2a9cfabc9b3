//! The restore of three volumes whose steps interleave and fail, under leaders that die and a user who cancels. Any two
//! of the volumes may be those of a pod.

use rand::RngExt as _;
use rand::rngs::SmallRng;
use xebec_volume_records::volume_restore::{BackupChoice, RestoreOrder, RestorePhase};

use super::Violation;
use crate::restore_group::RestoreGroup;
use crate::restore_step::{
    AfterFailure, CopyProgress, RestoreStep, decide_after_failure, next_step, order_after_failure,
};

const NAMES: [&str; 3] = ["a", "b", "c"];
/// Enough for each run to end.
const MAX_STEPS: usize = 20_000;

struct Volume {
    order: Option<RestoreOrder>,
    is_restored: bool,
    /// These two are in the leader's memory.
    copy: CopyProgress,
    failures: u32,
}

impl Volume {
    fn active_order(&self) -> Option<RestoreOrder> {
        self.order.clone().filter(|order| order.phase != RestorePhase::Failed)
    }

    fn is_closed(&self) -> bool {
        self.order.as_ref().is_some_and(RestoreOrder::closes_volume)
    }
}

pub(super) fn run(random: &mut SmallRng, is_grouped: bool) -> Result<(), Violation> {
    let group = if is_grouped { NAMES.map(str::to_owned).into() } else { Vec::new() };
    let order =
        RestoreOrder { group, ..RestoreOrder::new("1".to_owned(), BackupChoice::Named(String::new())) };
    let mut volumes = NAMES.map(|_| Volume {
        order: Some(order.clone()),
        is_restored: false,
        copy: CopyProgress::NotStarted,
        failures: 0,
    });
    for _ in 0..MAX_STEPS {
        if volumes.iter().all(|volume| volume.active_order().is_none()) {
            for volume in &volumes {
                assert_eq!(
                    volume.is_restored,
                    volume.order.is_none(),
                    "only a failed order leaves the old data"
                );
            }
            return Ok(());
        }
        match random.random_range(0..100) {
            0 => volumes.iter_mut().for_each(|it| (it.copy, it.failures) = (CopyProgress::NotStarted, 0)),
            1 => _ = give_up(&mut volumes[0]),
            _ => take_step(&mut volumes, random.random_range(0..NAMES.len()), random),
        }
        let restored = Vec::from_iter(volumes.iter().filter(|it| !it.is_closed()).map(|it| it.is_restored));
        if restored.contains(&true) && restored.contains(&false) {
            return Err(Violation::PodStartsOnTwoInstants);
        }
    }
    panic!("the volumes wait for each other");
}

fn find_position(name: &str) -> usize {
    NAMES.iter().position(|other| *other == name).expect("it is of the group")
}

fn take_step(volumes: &mut [Volume; 3], index: usize, random: &mut SmallRng) {
    let Some(order) = volumes[index].active_order() else { return };
    let group = RestoreGroup::new(NAMES[index], &order, |name| volumes[find_position(name)].order.clone());
    let step = next_step(&order, &group, volumes[index].copy);
    // A step may take effect, and still seem to have failed.
    let has_effect = random.random_ratio(15, 16);
    if has_effect && carry_out(&mut volumes[index], step) && random.random_ratio(15, 16) {
        return;
    }
    let Some(order) = volumes[index].active_order() else { return };
    let decision = decide_after_failure(&order, &group, volumes[index].failures + 1, false);
    let has_given_up = decision == AfterFailure::GiveUp
        && group.find_decider().is_none_or(|first| give_up(&mut volumes[find_position(first)]));
    let volume = &mut volumes[index];
    volume.order = Some(order_after_failure(&order, has_given_up, String::new()));
    volume.copy = CopyProgress::NotStarted;
    volume.failures += u32::from(decision != AfterFailure::AwaitNode);
}

/// Returns whether the attempt goes on.
fn carry_out(volume: &mut Volume, step: RestoreStep) -> bool {
    match step {
        RestoreStep::Search => unreachable!("a user has ordered it"),
        RestoreStep::Copy => volume.copy = CopyProgress::Whole,
        RestoreStep::Record(order) => volume.order = Some(order),
        RestoreStep::Wait => {}
        RestoreStep::StopPods => {
            assert!(volume.is_closed(), "no pod starts after the last one has ended");
            volume.copy = CopyProgress::Unused;
        }
        RestoreStep::Replace => {
            assert!(
                volume.is_closed() && !volume.is_restored,
                "the data is replaced once, and only while it is closed"
            );
            volume.is_restored = true;
            volume.copy = CopyProgress::InPlace;
        }
        RestoreStep::AskNode if volume.is_restored => volume.copy = CopyProgress::InPlace,
        RestoreStep::AskNode => {
            volume.order.as_mut().expect("it has one").phase = RestorePhase::Copying;
            return false;
        }
        RestoreStep::Commit => volume.order = None,
        RestoreStep::Fail(_) => return false,
    }
    true
}

/// Returns whether the order could still fail.
fn give_up(volume: &mut Volume) -> bool {
    let Some(order) = volume.active_order().filter(RestoreOrder::can_go_back) else { return false };
    volume.order = Some(order_after_failure(&order, true, String::new()));
    true
}
