//! The rules that the simulation takes out, one at a time. It does so from outside, by what it tells a decision or by
//! what it does with the answer. The code of the decisions has no switches for that.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BrokenRule {
    /// A new claim of an old name has other data.
    NameIsNoIdentity,
    /// An undone claim has the same data.
    UndoKeepsOrigin,
    /// The target's order says which backup is newer.
    ClockIsNoOrder,
    /// Nothing expires before a check.
    CheckFirst,
    /// A claim whose last backup is damaged or gone says so, and gets a new one.
    LostBackupIsRepeated,
    /// A sound backup goes before a newer one that is not.
    SoundGoesFirst,
    /// A restored cluster only reads while the writer is alive.
    OneWriter,
    /// What a rehearsal has written is not this cluster's data.
    OtherClusterIsForeign,
    /// A new claim does not wait for the schedule.
    FirstBackupAtOnce,
    /// Having no backup is a gap, also if nothing has failed.
    NoBackupIsUnprotected,
    /// A restored cluster looks beyond the folder that its objects name.
    AskAllNodes,
    /// It waits for a node that may have a newer copy.
    WaitForSilentNodes,
    /// The claims of a pod are restored together.
    OneStop,
}

impl BrokenRule {
    pub(super) const ALL: [Self; 13] = [
        Self::NameIsNoIdentity,
        Self::UndoKeepsOrigin,
        Self::ClockIsNoOrder,
        Self::CheckFirst,
        Self::LostBackupIsRepeated,
        Self::SoundGoesFirst,
        Self::OneWriter,
        Self::OtherClusterIsForeign,
        Self::FirstBackupAtOnce,
        Self::NoBackupIsUnprotected,
        Self::AskAllNodes,
        Self::WaitForSilentNodes,
        Self::OneStop,
    ];
}
