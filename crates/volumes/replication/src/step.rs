//! The next step for one copy. The numbers in the comments are those of [the rules](crate#rules).

use xebec_volume_records::replication::{CopySide, CopyStanding, CopyWait, VolumeRecord};

use crate::device::{DeviceRole, DeviceStatus, DiskState, LinkState, LocalCopy};

/// All that a decision depends on.
#[derive(Clone, Copy, Debug)]
pub struct CopyFacts {
    /// Which copy this node has.
    pub side: CopySide,
    /// It may be outdated.
    pub record: VolumeRecord,
    /// It was read after the record.
    pub local: LocalCopy,
    /// What the last [`CopyCommand::Open`] has saved, or 0.
    pub saved_epoch: u64,
    /// The step [`CopyWait::PeerToFollow`] has lasted long enough. The data is safe whenever this is set.
    pub is_peer_overdue: bool,
    /// The primary is to become the only current copy, and stay so. The data is safe whenever this is set.
    pub is_parting: bool,
    /// The host shuts down, and its pods have ended. The data is safe whenever this is set.
    pub is_leaving: bool,
}

/// What the agent of a copy does next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyStep {
    /// Runs a command that is safe whatever the record is by now.
    Run(CopyCommand),
    /// Replaces the record of the facts, unless it has been written since. That is a write even if nothing changes.
    Commit {
        /// Must succeed before the proposal is sent.
        first: Option<CopyCommand>,
        /// The proposal.
        record: VolumeRecord,
        /// Runs only on the answer that this very proposal was committed.
        then: Option<CopyCommand>,
    },
    /// Waits for a change of the facts.
    Wait(CopyWait),
}

/// What a driver does to a copy. Any of it may fail, or be interrupted.
///
/// A mount or an unmount hangs while the device is stalled. The driver then goes on with the next step, which ends the stall.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CopyCommand {
    /// Creates a blank copy, with DRBD's metadata in the same file.
    Create,
    /// Removes the device and the copy.
    Remove,
    /// Creates the device, disconnected. An inconsistent copy becomes a blank one, because a resync does not flush
    /// what it has marked as done.
    Attach,
    /// Removes the device.
    Detach,
    /// Waits for the peer in the background.
    Connect {
        /// If both copies have changed, this one is overwritten.
        discards_changes: bool,
    },
    /// Ends the connection without a word to the peer, which would stop stalling for this copy.
    Disconnect,
    /// Flushes the file below the device.
    Flush,
    /// Takes the role of the primary, if the peer agrees.
    Promote,
    /// Takes the role of the primary without asking the peer, and ends a stall.
    GoOnAlone,
    /// Saves the epoch on the disk, mounts the volume, and lets pods have it.
    Open {
        /// For [`CopyFacts::saved_epoch`].
        epoch: u64,
    },
    /// Keeps further pods from the volume, also if its mount still hangs, and kills those that have it.
    Close,
    /// Completes the stalled writes of a closed volume. DRBD then takes this copy for newer than its peer.
    EndStall,
    /// Unmounts the volume, and gives up the role of the primary.
    Demote,
}

/// Decides what happens to a copy next.
#[must_use]
pub fn decide_step(facts: &CopyFacts) -> CopyStep {
    let side = facts.side;
    // After a restore, the record learns the epochs from the copies' commits.
    let record = facts.record.with_epoch_at_least(side, facts.saved_epoch);
    let device = match facts.local {
        LocalCopy::Missing | LocalCopy::Detached if facts.is_leaving => {
            return CopyStep::Wait(CopyWait::Nothing);
        }
        LocalCopy::Missing => return replace_missing(side, record),
        // Rule 4.
        LocalCopy::Detached => return commit_then(leave(side, record), CopyCommand::Attach),
        LocalCopy::Attached(device) => device,
    };
    if device.disk == DiskState::Diskless {
        return give_up_disk(side, record, device);
    }
    if facts.is_leaving && !device.is_suspended {
        return leave_for_shutdown(side, record, device);
    }
    // A primary that has crashed resyncs the blocks that it was writing, also to a current peer.
    if device.disk == DiskState::Inconsistent && record.standing(side) == CopyStanding::Current {
        return commit(record.with_standing(side, CopyStanding::Joined));
    }
    let may_serve = record.primary() == side && record.is_current(side);
    let is_primary = device.role == DeviceRole::Primary;
    if is_primary && !may_serve {
        return step_down(side, record, device);
    }
    // If this disk failed too, DRBD would read from a damaged peer.
    let must_part = record.is_damaged(side.peer()) || facts.is_parting && device.disk == DiskState::UpToDate;
    if may_serve && must_part && device.link != LinkState::StandAlone {
        return CopyStep::Run(CopyCommand::Disconnect);
    }
    if is_primary && !device.is_open && !device.is_suspended {
        return open(side, record);
    }
    match record.standing(side) {
        CopyStanding::Alone => serve_alone(facts, record, device),
        _ if record.is_damaged(side) && record.is_current(side.peer()) => {
            replace_damaged(side, record, device)
        }
        CopyStanding::Current if may_serve && device.disk == DiskState::UpToDate => {
            lead(facts, record, device)
        }
        _ => follow(side, record, device),
    }
}

fn commit(record: VolumeRecord) -> CopyStep {
    CopyStep::Commit { first: None, record, then: None }
}

fn commit_then(record: VolumeRecord, command: CopyCommand) -> CopyStep {
    CopyStep::Commit { first: None, record, then: Some(command) }
}

/// Unlike at a power failure, the peer gets a clean file system, and does not stall until it notices the silence. Only the
/// step that the host can do without needs a master: a primary that stays one can then serve without its peer after the boot.
fn leave_for_shutdown(side: CopySide, record: VolumeRecord, device: DeviceStatus) -> CopyStep {
    let stays_primary = record.primary() == side && record.standing(side) == CopyStanding::Current;
    if device.is_open {
        CopyStep::Run(CopyCommand::Close)
    } else if device.role == DeviceRole::Primary {
        CopyStep::Run(CopyCommand::Demote)
    } else if device.link != LinkState::StandAlone {
        CopyStep::Run(CopyCommand::Disconnect)
    } else if stays_primary && device.disk == DiskState::UpToDate {
        CopyStep::Commit { first: Some(CopyCommand::Flush), record: record.with_primary_alone(), then: None }
    } else {
        CopyStep::Run(CopyCommand::Detach)
    }
}

/// A copy that is alone has missed nothing, so it keeps its standing.
fn leave(side: CopySide, record: VolumeRecord) -> VolumeRecord {
    if record.standing(side) == CopyStanding::Alone {
        record
    } else {
        record.with_standing(side, CopyStanding::Out)
    }
}

fn replace_missing(side: CopySide, record: VolumeRecord) -> CopyStep {
    match (record.standing(side), record.standing(side.peer())) {
        (CopyStanding::Alone, _) => CopyStep::Wait(CopyWait::LostData),
        // Rule 10.
        (_, CopyStanding::Alone) => commit_then(record.with_blank_copy(side), CopyCommand::Create),
        (CopyStanding::Out, _) => CopyStep::Wait(CopyWait::PeerToGoOnAlone),
        _ => commit(leave(side, record)),
    }
}

/// The commit lets the leader name the peer. The next attach shows whether the disk works again.
fn give_up_disk(side: CopySide, record: VolumeRecord, device: DeviceStatus) -> CopyStep {
    let left = leave(side, record).with_damage(side, record.standing(side) != CopyStanding::Alone);
    if device.link == LinkState::Connecting {
        // Without its metadata, it cannot tell whether the peer is stale.
        CopyStep::Run(CopyCommand::Disconnect)
    } else if left != record {
        commit(left)
    } else if device.role == DeviceRole::Primary {
        step_down(side, record, device)
    } else if device.link == LinkState::StandAlone {
        commit_then(left, CopyCommand::Detach)
    } else {
        CopyStep::Run(CopyCommand::Disconnect)
    }
}

/// Rule 14.
fn replace_damaged(side: CopySide, record: VolumeRecord, device: DeviceStatus) -> CopyStep {
    if device.link != LinkState::StandAlone {
        CopyStep::Run(CopyCommand::Disconnect)
    } else if record.standing(side.peer()) == CopyStanding::Alone {
        commit_then(record, CopyCommand::Remove)
    } else {
        CopyStep::Wait(CopyWait::PeerToGoOnAlone)
    }
}

fn step_down(side: CopySide, record: VolumeRecord, device: DeviceStatus) -> CopyStep {
    if device.is_open {
        // Rule 9.
        CopyStep::Run(CopyCommand::Close)
    } else if !device.is_suspended {
        CopyStep::Run(CopyCommand::Demote)
    } else if record.standing(side) == CopyStanding::Current {
        // It stays current meanwhile, so the leader can name it again if the peer is gone.
        CopyStep::Wait(CopyWait::PeerToGoOnAlone)
    } else if device.link == LinkState::StandAlone {
        // Rule 13.
        commit_then(leave(side, record), CopyCommand::EndStall)
    } else {
        CopyStep::Run(CopyCommand::Disconnect)
    }
}

fn serve_alone(facts: &CopyFacts, record: VolumeRecord, device: DeviceStatus) -> CopyStep {
    let side = facts.side;
    if device.disk == DiskState::Inconsistent {
        CopyStep::Wait(CopyWait::LostData)
    } else if device.role == DeviceRole::Secondary || device.is_suspended {
        go_on_alone(side, record)
    } else if record.standing(side.peer()) == CopyStanding::Joined && !facts.is_parting {
        // Rule 8.
        connect(side, record.with_standing(side, CopyStanding::Current))
    } else {
        CopyStep::Wait(CopyWait::Nothing)
    }
}

/// Rules 1 and 7.
fn go_on_alone(side: CopySide, record: VolumeRecord) -> CopyStep {
    assert_eq!(record.primary(), side, "only the primary goes on alone");
    CopyStep::Commit {
        first: Some(CopyCommand::Flush),
        record: record.with_primary_alone(),
        then: Some(CopyCommand::GoOnAlone),
    }
}

/// For rule 11, the epoch rises above the peer's. That follows the promotion, so the epochs have the order of the primaries.
fn open(side: CopySide, record: VolumeRecord) -> CopyStep {
    let epoch = record.epoch(side).max(record.epoch(side.peer()).saturating_add(1));
    commit_then(record.with_epoch_at_least(side, epoch), CopyCommand::Open { epoch })
}

/// A proposal to go on alone may still be on its way, and must not win once the copy is connected. The commit voids it.
fn connect(side: CopySide, record: VolumeRecord) -> CopyStep {
    // Rule 11. The epochs are equal only if no pod has had either copy.
    let rank = |side| (record.epoch(side), record.primary() == side);
    let discards_changes = rank(side) < rank(side.peer());
    commit_then(record, CopyCommand::Connect { discards_changes })
}

/// For the named primary, while it is current.
fn lead(facts: &CopyFacts, record: VolumeRecord, device: DeviceStatus) -> CopyStep {
    let is_primary = device.role == DeviceRole::Primary;
    match device.link {
        LinkState::StandAlone => go_on_alone(facts.side, record),
        LinkState::Connecting if device.is_suspended || !is_primary => CopyStep::Run(CopyCommand::Disconnect),
        LinkState::Connected { peer_disk, .. } if is_primary && peer_disk != DiskState::Diskless => {
            follow(facts.side, record, device)
        }
        LinkState::Connected { peer_role: DeviceRole::Secondary, peer_disk: DiskState::UpToDate } => {
            commit_then(record, CopyCommand::Promote)
        }
        _ if facts.is_peer_overdue => CopyStep::Run(CopyCommand::Disconnect),
        _ => CopyStep::Wait(CopyWait::PeerToFollow),
    }
}

fn ask_for_peer(side: CopySide, record: VolumeRecord) -> CopyStep {
    let joined =
        if record.is_current(side) { record } else { record.with_standing(side, CopyStanding::Joined) };
    if record.standing(side.peer()) != CopyStanding::Out {
        connect(side, joined)
    } else if joined != record {
        commit(joined)
    } else {
        // Rule 12.
        CopyStep::Wait(CopyWait::PeerToReturn)
    }
}

/// Takes the steps by which both copies become current.
fn follow(side: CopySide, record: VolumeRecord, device: DeviceStatus) -> CopyStep {
    let standing = record.standing(side);
    match device.link {
        LinkState::StandAlone => ask_for_peer(side, record),
        // The peer may have gone on alone, and then this copy must discard its changes.
        _ if standing == CopyStanding::Out => CopyStep::Run(CopyCommand::Disconnect),
        // Rule 5.
        _ if device.is_in_sync() && standing == CopyStanding::Joined && !record.is_damaged(side) => {
            commit(record.with_standing(side, CopyStanding::Synced))
        }
        _ if device.is_in_sync() && record.standing(side.peer()) == CopyStanding::Synced => {
            commit(record.with_standing(side.peer(), CopyStanding::Current))
        }
        _ if standing == CopyStanding::Current && device.disk == DiskState::UpToDate => {
            CopyStep::Wait(CopyWait::Nothing)
        }
        _ if record.is_damaged(side) && record.is_damaged(side.peer()) => CopyStep::Wait(CopyWait::LostData),
        LinkState::Connecting => CopyStep::Wait(CopyWait::PeerToReturn),
        LinkState::Connected { .. } => CopyStep::Wait(CopyWait::Resync),
    }
}
