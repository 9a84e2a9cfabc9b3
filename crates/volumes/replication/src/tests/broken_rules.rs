//! Breaks one rule of the crate at a time, from outside. The code of the decisions has no switches for that.

use xebec_volume_records::replication::{CopyStanding, CopyWait};

use crate::{CopyCommand, CopyFacts, CopyStep, DiskState, LinkState, LocalCopy, decide_step};

/// In the order of [the rules](crate#rules). The cluster itself breaks those that are not the agent's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BrokenRule {
    CommitFirst,
    CompareAndSwap,
    OnlyCurrentPrimary,
    LeaveBeforeAttach,
    PeerConfirmsResync,
    DistrustRestore,
    FlushFirst,
    AloneStaysDisconnected,
    CloseFirst,
    BlankNeedsLonePeer,
    LastOpenedWins,
    OutStaysDisconnected,
    OutEndsStall,
    ReplaceDamaged,
    // These two are no rules, but the limits of the promise.
    LastCacheSurvives,
    DamageIsRecorded,
}

/// The real decision, changed as an agent without the rule would change it.
pub(super) fn decide_without(broken: Option<BrokenRule>, facts: &CopyFacts) -> CopyStep {
    let mut facts = *facts;
    if broken == Some(BrokenRule::ReplaceDamaged)
        && matches!(facts.local, LocalCopy::Attached(device) if device.disk != DiskState::Diskless)
    {
        facts.record = facts.record.with_damage(facts.side, false);
    }
    let step = decide_step(&facts);
    broken.and_then(|rule| replace_step(rule, &facts, step)).unwrap_or(step)
}

fn replace_step(rule: BrokenRule, facts: &CopyFacts, step: CopyStep) -> Option<CopyStep> {
    use {BrokenRule as Rule, CopyCommand as Command};

    let side = facts.side;
    let standing = facts.record.standing(side);
    let device = if let LocalCopy::Attached(device) = facts.local { Some(device) } else { None };
    let is_suspended = device.is_some_and(|device| device.is_suspended);
    let stands_alone = device.is_some_and(|device| device.link == LinkState::StandAlone);
    let CopyStep::Commit { first, record, then } = step else {
        let command = match (rule, step) {
            (Rule::CloseFirst, CopyStep::Run(Command::Close)) => Command::EndStall,
            (Rule::OutEndsStall, CopyStep::Wait(CopyWait::PeerToGoOnAlone)) => Command::EndStall,
            (Rule::BlankNeedsLonePeer, CopyStep::Wait(CopyWait::PeerToGoOnAlone)) if device.is_none() => {
                Command::Create
            }
            (Rule::OutStaysDisconnected, CopyStep::Wait(CopyWait::PeerToReturn)) if stands_alone => {
                Command::Connect { discards_changes: false }
            }
            _ => return None,
        };
        return Some(CopyStep::Run(command));
    };
    let with_standing =
        |standing| CopyStep::Commit { first, record: record.with_standing(side, standing), then };
    Some(match (rule, then) {
        (Rule::CommitFirst, Some(Command::GoOnAlone)) if is_suspended => CopyStep::Run(Command::GoOnAlone),
        (Rule::LeaveBeforeAttach, Some(Command::Attach)) => with_standing(standing),
        (Rule::PeerConfirmsResync, None) if record.standing(side) == CopyStanding::Synced => {
            with_standing(CopyStanding::Current)
        }
        (Rule::FlushFirst, _) => CopyStep::Commit { first: None, record, then },
        (Rule::AloneStaysDisconnected, Some(connect @ Command::Connect { .. }))
            if standing == CopyStanding::Alone =>
        {
            if stands_alone {
                CopyStep::Run(connect)
            } else {
                CopyStep::Wait(CopyWait::Nothing)
            }
        }
        (Rule::LastOpenedWins, Some(Command::Connect { .. })) => {
            let discards_changes = record.primary() != side;
            CopyStep::Commit { first, record, then: Some(Command::Connect { discards_changes }) }
        }
        _ => return None,
    })
}
