//! The masters, two agents that run the real decisions, and all that can go wrong with them.

use xebec_volume_records::replication::{CopyRecord, CopySide, CopyStanding, VolumeRecord};

use super::broken_rules::{BrokenRule, decide_without};
use super::drbd::{DevicePair, KernelEvent};
use crate::{CopyCommand, CopyFacts, CopyStep};

/// More than the epochs that a cluster holds at one time.
const MAX_EPOCHS: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum InjectedFault {
    /// The agent restarts, or gives up on an answer. Its proposal stays on its way.
    LostAnswer,
    /// The agent runs a command that needs no commit, by facts of any age.
    LateCommand(CopyCommand),
    /// The agent takes one step for a shutdown of its host, which may then be canceled.
    LeavingStep,
    CutLink,
    /// It drops what the host has not flushed.
    PowerCut,
    FailedDisk,
    /// The host returns without its copy.
    Reinstall,
    /// The record is set back to a time at which this side was the primary.
    Restore,
}

impl InjectedFault {
    pub(super) const ALL: [Self; 10] = [
        Self::LostAnswer,
        Self::LateCommand(CopyCommand::Disconnect),
        Self::LateCommand(CopyCommand::Close),
        Self::LateCommand(CopyCommand::Demote),
        Self::LeavingStep,
        Self::CutLink,
        Self::PowerCut,
        Self::FailedDisk,
        Self::Reinstall,
        Self::Restore,
    ];
}

/// What happens to one side.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClusterEvent {
    Decide {
        is_peer_overdue: bool,
    },
    RunCommand,
    CommitProposal,
    /// The leader names this side, for any reason or none.
    HandOver,
    Kernel(KernelEvent),
    Fault(InjectedFault),
}

pub(super) const AGENT_EVENTS: [ClusterEvent; 3] =
    [ClusterEvent::CommitProposal, ClusterEvent::RunCommand, ClusterEvent::Decide { is_peer_overdue: false }];
pub(super) const KERNEL_EVENTS: [ClusterEvent; 5] = [
    ClusterEvent::Kernel(KernelEvent::NoticeLostLink),
    ClusterEvent::Kernel(KernelEvent::Handshake),
    ClusterEvent::Kernel(KernelEvent::FinishResync),
    ClusterEvent::Kernel(KernelEvent::NoticeFinishedResync),
    ClusterEvent::Kernel(KernelEvent::Write),
];
pub(super) const TIMEOUT: ClusterEvent = ClusterEvent::Decide { is_peer_overdue: true };

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct AgentState {
    /// It is on its way to the masters. Of two for one record only one can win, so a newer one takes its place.
    proposal: Option<VolumeRecord>,
    /// It waits for the commit of the proposal, if there is one.
    next_command: Option<CopyCommand>,
}

/// The copies change places when the other one is named, so the record's primary is always the first. That halves the
/// number of states.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct ModelCluster {
    pub(super) record: VolumeRecord,
    pub(super) pair: DevicePair,
    agents: [AgentState; 2],
}

/// A record of the time before the first pod.
fn paired_record(primary: CopySide) -> VolumeRecord {
    let copy = CopyRecord { standing: CopyStanding::Current, epoch: 0, is_damaged: false };
    VolumeRecord { primary, copies: [copy; 2] }
}

impl ModelCluster {
    pub(super) fn new() -> Self {
        Self {
            record: VolumeRecord::new_volume().with_only_copy(CopySide::First),
            pair: DevicePair::new(),
            agents: [AgentState::default(); 2],
        }
    }

    pub(super) fn facts(&self, side: CopySide, is_peer_overdue: bool) -> CopyFacts {
        CopyFacts {
            side,
            record: self.record,
            local: self.pair.observe(side),
            saved_epoch: self.pair.files[side.index()].map_or(0, |file| file.epoch),
            is_peer_overdue,
            // It only disconnects, as a late command does, and leaves out steps.
            is_parting: false,
            is_leaving: false,
        }
    }

    /// `None` if the event cannot happen, or changes nothing.
    pub(super) fn after(
        &self,
        side: CopySide,
        event: ClusterEvent,
        broken: Option<BrokenRule>,
    ) -> Option<Self> {
        let mut next = *self;
        next.apply(side, event, broken)?;
        if next == *self {
            return None;
        }
        if next.record.primary() == CopySide::Second {
            next.swap_sides();
        }
        next.renumber_epochs();
        (next != *self).then_some(next)
    }

    fn is_idle(&self, side: CopySide) -> bool {
        self.agents[side.index()].next_command.is_none()
    }

    fn apply(&mut self, side: CopySide, event: ClusterEvent, broken: Option<BrokenRule>) -> Option<()> {
        let is_idle = self.is_idle(side);
        let agent = &mut self.agents[side.index()];
        match event {
            ClusterEvent::Decide { is_peer_overdue } if is_idle => {
                self.begin(side, decide_without(broken, &self.facts(side, is_peer_overdue)))?;
            }
            ClusterEvent::RunCommand if agent.proposal.is_none() => {
                let command = agent.next_command.take()?;
                self.try_command(side, command);
            }
            ClusterEvent::CommitProposal => {
                let record = agent.proposal.take()?;
                self.commit(record, broken);
            }
            ClusterEvent::HandOver if self.record.primary() != side => {
                let mut record = self.record;
                if broken == Some(BrokenRule::OnlyCurrentPrimary) {
                    record.copies.iter_mut().for_each(|copy| copy.standing = CopyStanding::Current);
                }
                self.commit(record.hand_over(side).ok()?, broken);
            }
            ClusterEvent::Kernel(event) => self.pair.happen(side, event)?,
            ClusterEvent::Fault(fault) => self.suffer(side, fault, broken)?,
            _ => return None,
        }
        Some(())
    }

    fn try_command(&mut self, side: CopySide, command: CopyCommand) {
        let mut pair = self.pair;
        if pair.run(side, command).is_some() {
            self.pair = pair;
        }
    }

    fn begin(&mut self, side: CopySide, step: CopyStep) -> Option<()> {
        let agent = &mut self.agents[side.index()];
        match step {
            CopyStep::Wait(_) => return None,
            CopyStep::Run(command) => self.try_command(side, command),
            CopyStep::Commit { first, record, then } => {
                first.map_or(Some(()), |command| self.pair.run(side, command))?;
                agent.proposal = Some(record);
                agent.next_command = then;
            }
        }
        Some(())
    }

    /// All other proposals were made for the record before, so they fail.
    fn commit(&mut self, record: VolumeRecord, broken: Option<BrokenRule>) {
        self.record = record;
        if broken != Some(BrokenRule::CompareAndSwap) {
            for agent in self.agents.iter_mut().filter(|agent| agent.proposal.is_some()) {
                *agent = AgentState::default();
            }
        }
    }

    fn suffer(&mut self, side: CopySide, fault: InjectedFault, broken: Option<BrokenRule>) -> Option<()> {
        if self.find_exceeded_limit(side, fault).is_some_and(|limit| broken != Some(limit)) {
            return None;
        }
        match fault {
            InjectedFault::LostAnswer => self.restart_agent(side),
            InjectedFault::LateCommand(command) => {
                // Only the agent itself opens the volume.
                let is_open = self.pair.status(side)?.is_open;
                if self.is_idle(side) && !(command == CopyCommand::Demote && is_open) {
                    self.try_command(side, command);
                }
            }
            InjectedFault::LeavingStep if self.is_idle(side) => {
                let facts = CopyFacts { is_leaving: true, ..self.facts(side, false) };
                self.begin(side, decide_without(broken, &facts))?;
            }
            InjectedFault::LeavingStep => return None,
            InjectedFault::CutLink => self.pair.cut_link(),
            InjectedFault::FailedDisk => self.pair.fail_disk(side)?,
            InjectedFault::PowerCut | InjectedFault::Reinstall => {
                self.restart_agent(side);
                self.pair.cut_power(side);
                if fault == InjectedFault::Reinstall {
                    self.pair.files[side.index()] = None;
                }
            }
            InjectedFault::Restore => {
                let old = paired_record(side);
                let is_trusted = broken == Some(BrokenRule::DistrustRestore);
                self.commit(if is_trusted { old } else { old.after_restore() }, broken);
            }
        }
        Some(())
    }

    /// See [what is not promised](crate#what-is-not-promised).
    fn find_exceeded_limit(&self, side: CopySide, fault: InjectedFault) -> Option<BrokenRule> {
        let has_holes = |side: CopySide| self.pair.files[side.index()].is_some_and(|file| file.has_holes);
        match fault {
            InjectedFault::PowerCut | InjectedFault::FailedDisk if self.pair.has_only_cached_write(side) => {
                Some(BrokenRule::LastCacheSurvives)
            }
            InjectedFault::PowerCut if has_holes(side) && !self.record.is_damaged(side) => {
                Some(BrokenRule::DamageIsRecorded)
            }
            InjectedFault::Restore if CopySide::BOTH.into_iter().any(has_holes) => {
                Some(BrokenRule::DamageIsRecorded)
            }
            _ => None,
        }
    }

    fn restart_agent(&mut self, side: CopySide) {
        let agent = &mut self.agents[side.index()];
        *agent = AgentState { proposal: agent.proposal, ..AgentState::default() };
    }

    fn records(&mut self) -> impl Iterator<Item = &mut VolumeRecord> {
        self.agents.iter_mut().flat_map(|agent| &mut agent.proposal).chain([&mut self.record])
    }

    fn swap_sides(&mut self) {
        self.pair.swap_sides();
        self.agents.reverse();
        for record in self.records() {
            record.primary = record.primary.peer();
            record.copies.reverse();
        }
    }

    /// Only the order of one side's epochs among those of the other side matters. So the number of states is finite.
    fn renumber_epochs(&mut self) {
        let mut owners = [[false; 2]; MAX_EPOCHS];
        owners[0] = [true; 2];
        self.visit_epochs(|side, epoch| owners[*epoch as usize][side.index()] = true);
        let mut numbers = [0; MAX_EPOCHS];
        let mut last = 0;
        for epoch in (1..MAX_EPOCHS).filter(|epoch| owners[*epoch].contains(&true)) {
            let is_same_run = owners[epoch] == owners[last] && owners[epoch].contains(&false);
            numbers[epoch] = numbers[last] + u64::from(!is_same_run);
            last = epoch;
        }
        self.visit_epochs(|_, epoch| *epoch = numbers[*epoch as usize]);
    }

    fn visit_epochs(&mut self, mut visit: impl FnMut(CopySide, &mut u64)) {
        for side in CopySide::BOTH {
            self.records().for_each(|record| visit(side, &mut record.copies[side.index()].epoch));
            if let Some(file) = &mut self.pair.files[side.index()] {
                visit(side, &mut file.epoch);
            }
            if let Some(CopyCommand::Open { epoch }) = &mut self.agents[side.index()].next_command {
                visit(side, epoch);
            }
        }
    }
}
