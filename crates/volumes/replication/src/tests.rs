//! Has a model checker try each order of events. See [`cluster`] for the faults, and [`drbd`] for the kernel.

mod broken_rules;
mod cluster;
mod drbd;
mod recovery;

use expect_test::expect;
use stateright::{Checker as _, HasDiscoveries, Model, Property};
use xebec_volume_records::replication::CopySide;

use self::broken_rules::BrokenRule;
use self::cluster::{AGENT_EVENTS, ClusterEvent, InjectedFault, KERNEL_EVENTS, ModelCluster, TIMEOUT};
use self::recovery::{fails_over, heals};

const NO_LOSS: &str = "no confirmed write is lost";
/// A number, or `any`. That takes minutes, and is for the release check.
const MAX_FAULTS_VARIABLE: &str = "XEBEC_MODEL_FAULTS";

struct VolumeModel {
    faults: &'static [InjectedFault],
    /// Timeouts and changes of the primary do not count.
    max_faults: Option<u8>,
    broken: Option<BrokenRule>,
    checks_progress: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct ModelState {
    cluster: ModelCluster,
    faults_left: Option<u8>,
}

impl Model for VolumeModel {
    type State = ModelState;
    type Action = (CopySide, ClusterEvent);

    fn init_states(&self) -> Vec<ModelState> {
        vec![ModelState { cluster: ModelCluster::new(), faults_left: self.max_faults }]
    }

    fn actions(&self, state: &ModelState, actions: &mut Vec<(CopySide, ClusterEvent)>) {
        let faults = if state.faults_left == Some(0) { &[] } else { self.faults };
        let events = AGENT_EVENTS.into_iter().chain([TIMEOUT, ClusterEvent::HandOver]).chain(KERNEL_EVENTS);
        for event in events.chain(faults.iter().copied().map(ClusterEvent::Fault)) {
            actions.extend(CopySide::BOTH.map(|side| (side, event)));
        }
    }

    fn next_state(&self, state: &ModelState, (side, event): (CopySide, ClusterEvent)) -> Option<ModelState> {
        let cluster = state.cluster.after(side, event, self.broken)?;
        let cost = u8::from(matches!(event, ClusterEvent::Fault(_)));
        Some(ModelState { cluster, faults_left: state.faults_left.map(|left| left - cost) })
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let mut properties =
            vec![Property::<Self>::always(NO_LOSS, |_, state| !state.cluster.pair.has_lost_write)];
        if self.checks_progress {
            properties.push(Property::<Self>::always("it heals once the faults end", |_, state| {
                heals(&state.cluster)
            }));
            properties.push(Property::<Self>::always("a current copy takes over", |_, state| {
                fails_over(&state.cluster)
            }));
        }
        properties
    }
}

/// See [`ModelCluster`] for why that is enough.
fn name(side: CopySide) -> &'static str {
    if side == CopySide::First { "primary" } else { "secondary" }
}

fn check(max_faults: Option<u8>, checks_progress: bool) {
    let model = VolumeModel { faults: &InjectedFault::ALL, max_faults, broken: None, checks_progress };
    let checker = model.checker().finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
    if let Some((property, path)) = checker.discoveries().into_iter().next() {
        let last = *path.last_state();
        let events =
            path.into_actions().into_iter().map(|(side, event)| format!("{}: {event:?}\n", name(side)));
        panic!("not true: {property}\n{}{last:#?}", String::from_iter(events));
    }
}

/// The faults and the changes of the primary on a shortest way to a lost write.
fn find_loss(broken: BrokenRule, faults: &'static [InjectedFault]) -> String {
    let model = VolumeModel { faults, max_faults: None, broken: Some(broken), checks_progress: false };
    let path = model.checker().spawn_bfs().join().discovery(NO_LOSS);
    let path = path.unwrap_or_else(|| panic!("no write is lost without {broken:?}"));
    let story = path.into_actions().into_iter().filter_map(|(side, event)| match event {
        ClusterEvent::Fault(fault) => Some(format!("{fault:?} ({})", name(side))),
        ClusterEvent::HandOver => Some("HandOver".to_owned()),
        _ => None,
    });
    format!("{broken:?}: {}\n", Vec::from_iter(story).join(", "))
}

#[test]
#[allow(clippy::disallowed_methods, reason = "the setting of a test")]
fn no_order_of_faults_loses_a_confirmed_write() {
    let max_faults = match std::env::var(MAX_FAULTS_VARIABLE).as_deref() {
        Ok("any") => None,
        Ok(number) => Some(number.parse().expect("a number, or `any`")),
        Err(_) => Some(3),
    };
    check(max_faults, false);
}

#[test]
fn a_volume_recovers_from_any_two_faults() {
    check(Some(2), true);
}

#[test]
fn a_write_is_lost_without_any_one_rule() {
    use BrokenRule as Rule;
    use InjectedFault::{CutLink, FailedDisk, PowerCut, Reinstall, Restore};

    let losses = [
        find_loss(Rule::CommitFirst, &[CutLink]),
        find_loss(Rule::CompareAndSwap, &[CutLink]),
        find_loss(Rule::OnlyCurrentPrimary, &[]),
        find_loss(Rule::LeaveBeforeAttach, &[PowerCut]),
        find_loss(Rule::PeerConfirmsResync, &[CutLink]),
        find_loss(Rule::DistrustRestore, &[Restore]),
        find_loss(Rule::FlushFirst, &[PowerCut]),
        find_loss(Rule::AloneStaysDisconnected, &[FailedDisk]),
        find_loss(Rule::CloseFirst, &[]),
        find_loss(Rule::BlankNeedsLonePeer, &[Reinstall, PowerCut]),
        find_loss(Rule::LastOpenedWins, &[Restore]),
        find_loss(Rule::OutStaysDisconnected, &[Restore, FailedDisk]),
        find_loss(Rule::OutEndsStall, &[CutLink]),
        find_loss(Rule::ReplaceDamaged, &[FailedDisk]),
        find_loss(Rule::LastCacheSurvives, &[FailedDisk, PowerCut]),
        find_loss(Rule::DamageIsRecorded, &[FailedDisk, PowerCut]),
    ];
    expect![[r#"
        CommitFirst: CutLink (primary), HandOver
        CompareAndSwap: HandOver, HandOver
        OnlyCurrentPrimary: HandOver
        LeaveBeforeAttach: HandOver, PowerCut (primary)
        PeerConfirmsResync: HandOver
        DistrustRestore: Restore (secondary)
        FlushFirst: HandOver, PowerCut (primary)
        AloneStaysDisconnected: FailedDisk (primary), FailedDisk (secondary)
        CloseFirst: HandOver
        BlankNeedsLonePeer: Reinstall (primary), PowerCut (secondary)
        LastOpenedWins: HandOver, Restore (secondary)
        OutStaysDisconnected: Restore (primary), FailedDisk (secondary), FailedDisk (primary)
        OutEndsStall: HandOver, HandOver, HandOver
        ReplaceDamaged: FailedDisk (secondary), FailedDisk (primary)
        LastCacheSurvives: FailedDisk (primary), PowerCut (primary), PowerCut (secondary)
        DamageIsRecorded: FailedDisk (secondary), PowerCut (secondary), FailedDisk (primary)
    "#]]
    .assert_eq(&losses.concat());
}
