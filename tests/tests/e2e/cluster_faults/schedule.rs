//! Draws the two events of a seed, their victims and their lengths.

use std::mem::discriminant;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use super::containers::ObservedWorkload;

/// A host, by its role when the first event begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HostRole {
    Leader,
    Follower(usize),
    DatabaseNode,
    OtherNode(usize),
}

const MASTER_ROLES: [HostRole; 3] = [HostRole::Leader, HostRole::Follower(0), HostRole::Follower(1)];
const NODE_ROLES: [HostRole; 3] = [HostRole::DatabaseNode, HostRole::OtherNode(0), HostRole::OtherNode(1)];

/// One direction between two hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OneWayLink {
    pub(crate) from: HostRole,
    pub(crate) to: HostRole,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum VictimProcess {
    /// The host's master or agent.
    Service(HostRole),
    /// On this node if the workload runs there, and otherwise on another.
    Container(ObservedWorkload, HostRole),
    Shim(ObservedWorkload, HostRole),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TargetFault {
    Full,
    Slow,
    Vanished,
    /// It answers with 503, and cuts bodies off.
    Unreliable,
    LosesFiles,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ClusterEvent {
    CutLinks(Vec<OneWayLink>),
    Kill(VictimProcess),
    Freeze(VictimProcess),
    PowerLoss(HostRole),
    FullDisks(Vec<HostRole>),
    FullStore,
    Upgrade,
    Rotation,
    Restore { deletes_claim: bool },
    Recover { survivor: HostRole, old_masters_return: bool },
    Undo,
    BrokenTarget(TargetFault),
    Prunings,
    VolumeRestores,
    VolumeMoves,
}

impl ClusterEvent {
    /// With such an event, the database's claim is backed up all the time.
    fn concerns_volumes(&self) -> bool {
        matches!(self, Self::BrokenTarget(_) | Self::Prunings | Self::VolumeRestores | Self::VolumeMoves)
    }
}

#[derive(Debug)]
pub(crate) struct ScheduledEvent {
    pub(crate) event: ClusterEvent,
    /// How long it lasts once both events have begun.
    pub(crate) rounds: usize,
}

#[derive(Debug)]
pub(crate) struct FaultSchedule {
    pub(crate) first: ScheduledEvent,
    /// The rounds between the beginnings of the two.
    pub(crate) delay: usize,
    pub(crate) second: ScheduledEvent,
}

impl FaultSchedule {
    pub(crate) fn from_seed(seed: u64) -> Self {
        let random = &mut StdRng::seed_from_u64(seed);
        let events = known_pair(seed).unwrap_or_else(|| draw_pair(random));
        // Longer than the eviction timeout, and than the judge's patience.
        let [first, second] =
            events.map(|event| ScheduledEvent { event, rounds: random.random_range(20..30) });
        let delay = if second.event == ClusterEvent::Upgrade { 0 } else { random.random_range(0..12) };
        Self { first, delay, second }
    }

    pub(crate) fn has(&self, event: &ClusterEvent) -> bool {
        self.first.event == *event || self.second.event == *event
    }

    pub(crate) fn find_target_fault(&self) -> Option<TargetFault> {
        [&self.first.event, &self.second.event].into_iter().find_map(|event| match event {
            ClusterEvent::BrokenTarget(fault) => Some(*fault),
            _ => None,
        })
    }

    pub(crate) fn has_backups(&self) -> bool {
        self.first.event.concerns_volumes() || self.second.event.concerns_volumes()
    }
}

/// The first seeds have the pairs that are known to be hard. The next ones have each event of volumes.
fn known_pair(seed: u64) -> Option<[ClusterEvent; 2]> {
    let deaf_follower = vec![OneWayLink { from: HostRole::Leader, to: HostRole::Follower(0) }];
    let proxy = VictimProcess::Container(ObservedWorkload::Proxy, HostRole::DatabaseNode);
    let agent = VictimProcess::Service(HostRole::OtherNode(0));
    let leader = VictimProcess::Service(HostRole::Leader);
    Some(match seed {
        0 => [ClusterEvent::CutLinks(deaf_follower), ClusterEvent::Undo],
        1 => [ClusterEvent::FullStore, ClusterEvent::Upgrade],
        2 => [ClusterEvent::Restore { deletes_claim: false }, ClusterEvent::Rotation],
        3 => [ClusterEvent::Restore { deletes_claim: true }, ClusterEvent::Kill(proxy)],
        4 => [ClusterEvent::FullDisks(vec![HostRole::DatabaseNode]), ClusterEvent::Kill(proxy)],
        5 => [
            ClusterEvent::Recover { survivor: HostRole::Leader, old_masters_return: true },
            ClusterEvent::Kill(agent),
        ],
        6 => [ClusterEvent::BrokenTarget(TargetFault::Full), ClusterEvent::Prunings],
        7 => [ClusterEvent::BrokenTarget(TargetFault::Slow), ClusterEvent::Kill(leader)],
        8 => [ClusterEvent::VolumeRestores, ClusterEvent::BrokenTarget(TargetFault::Vanished)],
        9 => [ClusterEvent::VolumeMoves, ClusterEvent::Kill(VictimProcess::Service(HostRole::DatabaseNode))],
        10 => [ClusterEvent::Prunings, ClusterEvent::Freeze(leader)],
        11 => [ClusterEvent::VolumeRestores, ClusterEvent::PowerLoss(HostRole::DatabaseNode)],
        12 => [ClusterEvent::BrokenTarget(TargetFault::Unreliable), ClusterEvent::VolumeRestores],
        13 => [ClusterEvent::BrokenTarget(TargetFault::LosesFiles), ClusterEvent::Prunings],
        14 => [ClusterEvent::VolumeMoves, ClusterEvent::Restore { deletes_claim: false }],
        _ => return None,
    })
}

fn draw_pair(random: &mut StdRng) -> [ClusterEvent; 2] {
    loop {
        let first = draw_event(random);
        let second = draw_event(random);
        let can_overlap = match (&first, &second) {
            (ClusterEvent::FullDisks(some), ClusterEvent::FullDisks(others)) => {
                !some.iter().any(|host| others.contains(host))
            }
            (
                ClusterEvent::CutLinks(_)
                | ClusterEvent::Kill(_)
                | ClusterEvent::Freeze(_)
                | ClusterEvent::PowerLoss(_),
                _,
            ) => first != second,
            // An undo brings a deleted claim back without its data, and says so.
            (ClusterEvent::Undo, ClusterEvent::Restore { deletes_claim: true })
            | (ClusterEvent::Restore { deletes_claim: true }, ClusterEvent::Undo) => false,
            _ => discriminant(&first) != discriminant(&second),
        };
        if can_overlap && suits_volumes(&first, &second) && suits_volumes(&second, &first) {
            // An upgrade that came first would be over before the other event.
            return if first == ClusterEvent::Upgrade { [second, first] } else { [first, second] };
        }
    }
}

fn suits_volumes(event: &ClusterEvent, other: &ClusterEvent) -> bool {
    match other {
        // With backups, a deleted claim would be filled with fewer rows.
        ClusterEvent::Restore { deletes_claim: true } => !event.concerns_volumes(),
        // The judge cannot tell whether an interrupted restore of the claim has been carried out, or which backup is lost.
        ClusterEvent::Restore { .. }
        | ClusterEvent::Recover { .. }
        | ClusterEvent::BrokenTarget(TargetFault::LosesFiles) => *event != ClusterEvent::VolumeRestores,
        _ => true,
    }
}

fn draw_event(random: &mut StdRng) -> ClusterEvent {
    match random.random_range(0..24) {
        0..4 => ClusterEvent::CutLinks(draw_links(random)),
        4..7 => ClusterEvent::Kill(draw_process(random)),
        7..9 => ClusterEvent::Freeze(draw_process(random)),
        9 => ClusterEvent::PowerLoss(pick(random, &all_roles())),
        10 => ClusterEvent::FullDisks(vec![pick(random, &NODE_ROLES)]),
        11 => ClusterEvent::FullDisks(MASTER_ROLES[..random.random_range(1..=3)].to_vec()),
        12 => ClusterEvent::FullStore,
        13 => ClusterEvent::Upgrade,
        14 => ClusterEvent::Rotation,
        15 => ClusterEvent::Restore { deletes_claim: random.random() },
        16 => ClusterEvent::Recover {
            survivor: pick(random, &MASTER_ROLES),
            old_masters_return: random.random(),
        },
        17 => ClusterEvent::Undo,
        18..20 => ClusterEvent::BrokenTarget(pick(
            random,
            &[
                TargetFault::Full,
                TargetFault::Slow,
                TargetFault::Vanished,
                TargetFault::Unreliable,
                TargetFault::LosesFiles,
            ],
        )),
        20 => ClusterEvent::Prunings,
        21 => ClusterEvent::VolumeRestores,
        _ => ClusterEvent::VolumeMoves,
    }
}

/// Cuts a host from the masters, or from any number of other hosts, in one direction or in both.
fn draw_links(random: &mut StdRng) -> Vec<OneWayLink> {
    let victim = pick(random, &all_roles());
    let mut others = if random.random() { MASTER_ROLES.to_vec() } else { all_roles() };
    others.retain(|other| *other != victim);
    let count = random.random_range(1..=others.len());
    let mut links = Vec::new();
    for &other in others.sample(random, count) {
        let outward = OneWayLink { from: victim, to: other };
        let inward = OneWayLink { from: other, to: victim };
        links.extend(pick::<&[OneWayLink]>(random, &[&[outward], &[inward], &[outward, inward]]));
    }
    links
}

fn draw_process(random: &mut StdRng) -> VictimProcess {
    let workload = pick(
        random,
        &[
            ObservedWorkload::Web,
            ObservedWorkload::Database,
            ObservedWorkload::Proxy,
            ObservedWorkload::Dns,
            ObservedWorkload::Ingress,
        ],
    );
    let node = pick(random, &NODE_ROLES);
    match random.random_range(0..4) {
        0 => VictimProcess::Container(workload, node),
        1 => VictimProcess::Shim(workload, node),
        _ => VictimProcess::Service(pick(random, &all_roles())),
    }
}

fn all_roles() -> Vec<HostRole> {
    [MASTER_ROLES, NODE_ROLES].concat()
}

fn pick<T: Copy>(random: &mut StdRng, choices: &[T]) -> T {
    *choices.choose(random).expect("there is a choice")
}
