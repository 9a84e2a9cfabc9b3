//! The restore of three volumes whose steps interleave, fail and are canceled. Any two of them may be those of a pod.

use rand::RngExt as _;
use rand::rngs::SmallRng;
use xebec_volume_records::volume_restore::{BackupChoice, RestoreOrder, RestorePhase};

use super::Violation;
use crate::restore_group::{GroupStep, RestoreGroup};

const NAMES: [&str; 3] = ["a", "b", "c"];
/// Enough for each run to end.
const MAX_STEPS: usize = 2000;

#[derive(Clone)]
struct Volume {
    order: Option<RestoreOrder>,
    is_restored: bool,
}

impl Volume {
    fn active_order(&self) -> Option<RestoreOrder> {
        self.order.clone().filter(|order| order.phase != RestorePhase::Failed)
    }
}

pub(super) fn run(random: &mut SmallRng, is_grouped: bool) -> Result<(), Violation> {
    let group = if is_grouped { NAMES.map(str::to_owned).into() } else { Vec::new() };
    let order =
        RestoreOrder { group, ..RestoreOrder::new("1".to_owned(), BackupChoice::Named(String::new())) };
    let mut volumes = NAMES.map(|_| Volume { order: Some(order.clone()), is_restored: false });
    for _ in 0..MAX_STEPS {
        if volumes.iter().all(|volume| volume.active_order().is_none()) {
            return Ok(());
        }
        take_step(&mut volumes, random.random_range(0..NAMES.len()), random);
        let open = volumes.iter().filter(|it| !it.order.as_ref().is_some_and(RestoreOrder::closes_volume));
        let restored = Vec::from_iter(open.map(|volume| volume.is_restored));
        if restored.contains(&true) && restored.contains(&false) {
            return Err(Violation::PodStartsOnTwoInstants);
        }
    }
    panic!("the volumes wait for each other");
}

fn take_step(volumes: &mut [Volume; 3], index: usize, random: &mut SmallRng) {
    let Some(mut order) = volumes[index].active_order() else { return };
    let position = |name: &str| NAMES.iter().position(|other| *other == name).expect("it is of the group");
    let group = RestoreGroup::new(NAMES[index], &order, |name| volumes[position(name)].order.clone());
    let mut has_failed = !order.is_in_place && random.random_ratio(1, 12);
    match order.phase {
        _ if has_failed => {}
        RestorePhase::Copying if !order.is_copied => order.is_copied = true,
        RestorePhase::Copying => match group.decide_stop() {
            GroupStep::Proceed => order.phase = RestorePhase::Stopping,
            GroupStep::Wait => {}
            GroupStep::Fail(_) => has_failed = true,
        },
        RestorePhase::Stopping => order.phase = RestorePhase::Replacing,
        _ if !order.is_in_place => {
            volumes[index].is_restored = true;
            order.is_in_place = true;
        }
        _ if group.decide_end() == GroupStep::Proceed => return volumes[index].order = None,
        _ => {}
    }
    if has_failed {
        order = RestoreOrder { phase: RestorePhase::Copying, is_copied: false, ..order };
        // It has run out of attempts, or a user cancels it.
        if group.find_failure().is_some() || random.random_ratio(1, 3) {
            let decider = group.find_decider().and_then(|name| volumes[position(name)].order.as_mut());
            match decider {
                Some(first) if !first.can_go_back() => {}
                Some(first) => (first.phase, order.phase) = (RestorePhase::Failed, RestorePhase::Failed),
                None => order.phase = RestorePhase::Failed,
            }
        }
    }
    volumes[index].order = Some(order);
}
