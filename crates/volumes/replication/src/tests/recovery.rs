//! What a cluster reaches once its faults end, and by which steps.

use expect_test::expect;
use xebec_volume_records::replication::{CopySide, CopyStanding, CopyWait};

use super::cluster::{AGENT_EVENTS, ClusterEvent, InjectedFault, KERNEL_EVENTS, ModelCluster, TIMEOUT};
use crate::{CopyStep, DiskState, decide_step};

const PRIMARY: CopySide = CopySide::First;
const SECONDARY: CopySide = CopySide::Second;
/// A cluster that needs more events than this goes round in circles.
const MAX_EVENTS: usize = 200;

/// Lets the hosts work until nothing is left to do, and shows each decision to `observe`. Timeouts come last.
fn settle(
    mut cluster: ModelCluster,
    hosts: &[CopySide],
    mut observe: impl FnMut(CopySide, CopyStep),
) -> Option<ModelCluster> {
    for _ in 0..MAX_EVENTS {
        let hand_over = (!cluster.record.is_current(PRIMARY)).then_some(ClusterEvent::HandOver);
        let events = KERNEL_EVENTS.into_iter().chain(AGENT_EVENTS).chain(hand_over).chain([TIMEOUT]);
        let mut actions = events.flat_map(|event| hosts.iter().map(move |side| (*side, event)));
        let Some((side, event, next)) =
            actions.find_map(|(side, event)| Some((side, event, cluster.after(side, event, None)?)))
        else {
            return Some(cluster);
        };
        if let ClusterEvent::Decide { is_peer_overdue } = event {
            observe(side, decide_step(&cluster.facts(side, is_peer_overdue)));
        }
        cluster = next;
    }
    None
}

fn serves(cluster: &ModelCluster) -> bool {
    cluster.pair.status(PRIMARY).is_some_and(|device| device.is_open && !device.is_suspended)
}

/// Whether both copies become current. If one is lost while the other is not current, or both are damaged, a person must decide.
pub(super) fn heals(cluster: &ModelCluster) -> bool {
    settle(*cluster, &CopySide::BOTH, |_, _| ()).is_some_and(|settled| {
        let [first, second] = CopySide::BOTH.map(|side| settled.record.standing(side));
        let is_paired = first == CopyStanding::Current && second == CopyStanding::Current;
        let has_good_copy = CopySide::BOTH.into_iter().any(|side| settled.is_sure_of(side));
        let are_both_damaged = CopySide::BOTH.into_iter().all(|side| settled.record.is_damaged(side));
        let needs_person = settled.pair.files.contains(&None) && !has_good_copy || are_both_damaged;
        is_paired && serves(&settled) || needs_person
    })
}

/// Any current copy can be named. So it is enough that the named one gets along without its peer.
pub(super) fn fails_over(cluster: &ModelCluster) -> bool {
    let committed = cluster.after(PRIMARY, ClusterEvent::CommitProposal, None).unwrap_or(*cluster);
    if !committed.is_sure_of(PRIMARY) {
        return true;
    }
    let mut cut_off = *cluster;
    cut_off.pair.cut_power(SECONDARY);
    settle(cut_off, &[PRIMARY], |_, _| ()).is_some_and(|settled| serves(&settled))
}

impl ModelCluster {
    fn is_sure_of(&self, side: CopySide) -> bool {
        let is_up_to_date = self.pair.status(side).is_some_and(|device| device.disk == DiskState::UpToDate);
        self.record.is_current(side) && is_up_to_date
    }
}

fn paired_cluster_after(events: &[(CopySide, ClusterEvent)]) -> ModelCluster {
    let paired = settle(ModelCluster::new(), &CopySide::BOTH, |_, _| ()).expect("it settles");
    events
        .iter()
        .fold(paired, |cluster, (side, event)| cluster.after(*side, *event, None).expect("it happens"))
}

fn describe_steps(cluster: ModelCluster, hosts: &[CopySide]) -> (ModelCluster, String) {
    let mut text = String::new();
    let settled = settle(cluster, hosts, |side, step| {
        let line = match step {
            CopyStep::Commit { first, record, then } => {
                let [first, then] = [first, then].map(|command| command.map(|it| format!("{it:?}")));
                let commit = format!("commit {:?}", CopySide::BOTH.map(|side| record.standing(side)));
                Vec::from_iter([first, Some(commit), then].into_iter().flatten()).join(", ")
            }
            CopyStep::Run(command) => format!("{command:?}"),
            CopyStep::Wait(_) => unreachable!("a wait changes nothing"),
        };
        text += &format!("{:9}  {line}\n", super::name(side));
    });
    (settled.expect("it settles"), text)
}

#[test]
fn a_failover_takes_two_commits_and_the_old_primary_catches_up() {
    let cluster = paired_cluster_after(&[
        (PRIMARY, ClusterEvent::Fault(InjectedFault::PowerCut)),
        (SECONDARY, ClusterEvent::HandOver),
    ]);
    let (alone, steps) = describe_steps(cluster, &[PRIMARY]);
    expect![[r#"
        primary    Disconnect
        primary    Flush, commit [Alone, Out], GoOnAlone
        primary    commit [Alone, Out], Open { epoch: 2 }
    "#]]
    .assert_eq(&steps);
    expect![[r#"
        secondary  commit [Alone, Out], Attach
        secondary  commit [Alone, Joined], Connect { discards_changes: true }
        primary    commit [Current, Joined], Connect { discards_changes: false }
        secondary  commit [Current, Synced]
        primary    commit [Current, Current]
    "#]]
    .assert_eq(&describe_steps(alone, &CopySide::BOTH).1);
}

#[test]
fn a_planned_switch_keeps_both_copies_current() {
    let cluster = paired_cluster_after(&[(SECONDARY, ClusterEvent::HandOver)]);
    expect![[r#"
        secondary  Close
        secondary  Demote
        primary    commit [Current, Current], Promote
        primary    commit [Current, Current], Open { epoch: 2 }
    "#]]
    .assert_eq(&describe_steps(cluster, &CopySide::BOTH).1);
}

#[test]
fn a_host_that_returns_alone_from_a_common_power_cut_waits() {
    let cluster = paired_cluster_after(
        &CopySide::BOTH.map(|side| (side, ClusterEvent::Fault(InjectedFault::PowerCut))),
    );
    let waiting = settle(cluster, &[PRIMARY], |_, _| ()).expect("it settles");
    assert_eq!(decide_step(&waiting.facts(PRIMARY, true)), CopyStep::Wait(CopyWait::PeerToReturn));
    assert!(!serves(&waiting));
}
