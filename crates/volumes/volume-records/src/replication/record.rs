//! What the masters know of a volume's copies. Each change of it is a compare-and-swap.
//!
//! ```text
//!   Out ── connects ─► Joined ── sees the resync end ─► Synced ── its peer does ─► Current ◄─► Alone
//!    ▲                                                                                │
//!    ╰──────────── its disk fails, it is attached anew, or its peer goes on alone ────╯
//! ```

use serde::{Deserialize, Serialize};

/// One of a volume's two copies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum CopySide {
    /// The primary of a new volume.
    First,
    /// The other one.
    Second,
}

impl CopySide {
    /// Both, in the order of their indexes.
    pub const BOTH: [Self; 2] = [Self::First, Self::Second];

    /// The other copy.
    #[must_use]
    pub fn peer(self) -> Self {
        match self {
            Self::First => Self::Second,
            Self::Second => Self::First,
        }
    }

    /// Its place in [`Self::BOTH`].
    #[must_use]
    pub fn index(self) -> usize {
        self as usize
    }
}

/// How far a copy is trusted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum CopyStanding {
    /// It may lack writes, and has not asked for them.
    Out,
    /// It may lack writes, and waits for its peer or gets them.
    Joined,
    /// It has seen the end of its resync. Its peer may not have.
    Synced,
    /// It has each confirmed write for as long as its disk stays up to date.
    Current,
    /// It has each confirmed write, also after a crash. It is disconnected.
    Alone,
}

/// What the masters know of one copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CopyRecord {
    /// How far it is trusted.
    pub standing: CopyStanding,
    /// The copy that was opened last has the higher one. Each copy also keeps its own, which outlasts a restore.
    pub epoch: u64,
    /// Its disk has failed, or its data is given up. It can still show which copy is newer, but never becomes current.
    pub is_damaged: bool,
}

/// The one record of a replicated volume.
///
/// Its fields and the `with_…` methods allow any value. Only the steps of `xebec-replication` and their model checker
/// use that freedom.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct VolumeRecord {
    /// The copy that pods use, or are to use.
    pub primary: CopySide,
    /// By [`CopySide::index`].
    pub copies: [CopyRecord; 2],
}

/// The refusal to make a copy the primary.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("that copy may lack confirmed writes: wait until it is current")]
pub struct NotCurrent;

impl VolumeRecord {
    /// For a volume that has no copy yet.
    #[must_use]
    pub fn new_volume() -> Self {
        let copy = CopyRecord { standing: CopyStanding::Out, epoch: 0, is_damaged: false };
        Self { primary: CopySide::First, copies: [copy; 2] }
    }

    /// Declares the data of one copy to be that of the volume. The other one is created anew, whatever it has.
    #[must_use]
    pub fn with_only_copy(self, primary: CopySide) -> Self {
        Self { primary, ..self }
            .with_standing(primary, CopyStanding::Alone)
            .with_damage(primary, false)
            .with_standing(primary.peer(), CopyStanding::Out)
            .with_damage(primary.peer(), true)
    }

    /// The copy that pods use, or are to use.
    #[must_use]
    pub fn primary(&self) -> CopySide {
        self.primary
    }

    /// How far a copy is trusted.
    #[must_use]
    pub fn standing(&self, side: CopySide) -> CopyStanding {
        self.copies[side.index()].standing
    }

    /// Whether a copy may become the primary.
    #[must_use]
    pub fn is_current(&self, side: CopySide) -> bool {
        matches!(self.standing(side), CopyStanding::Current | CopyStanding::Alone)
    }

    /// Whether the primary has all data by itself, and is disconnected.
    #[must_use]
    pub fn is_primary_alone(&self) -> bool {
        self.standing(self.primary) == CopyStanding::Alone
    }

    /// Whether the volume survives the loss of either copy.
    #[must_use]
    pub fn is_redundant(&self) -> bool {
        CopySide::BOTH.into_iter().all(|side| self.is_current(side))
    }

    /// Names the primary. That is safe at any time, whatever the old one is doing.
    ///
    /// # Errors
    /// If the copy is not current.
    pub fn hand_over(self, primary: CopySide) -> Result<Self, NotCurrent> {
        if self.is_current(primary) { Ok(Self { primary, ..self }) } else { Err(NotCurrent) }
    }

    /// For a record that may have been set back. The copies connect anew, and so find out which one is newer.
    #[must_use]
    pub fn after_restore(self) -> Self {
        CopySide::BOTH.into_iter().fold(self, |record, side| record.with_standing(side, CopyStanding::Out))
    }

    /// See [`CopyRecord::epoch`].
    #[must_use]
    pub fn epoch(&self, side: CopySide) -> u64 {
        self.copies[side.index()].epoch
    }

    /// See [`CopyRecord::is_damaged`].
    #[must_use]
    pub fn is_damaged(&self, side: CopySide) -> bool {
        self.copies[side.index()].is_damaged
    }

    /// Sets whether a copy is damaged.
    #[must_use]
    pub fn with_damage(mut self, side: CopySide, is_damaged: bool) -> Self {
        self.copies[side.index()].is_damaged = is_damaged;
        self
    }

    /// Starts a copy over, also its epoch: one whose data was given up may have had the higher epoch.
    #[must_use]
    pub fn with_blank_copy(mut self, side: CopySide) -> Self {
        self.copies[side.index()] = CopyRecord { standing: CopyStanding::Out, epoch: 0, is_damaged: false };
        self
    }

    /// Sets how far a copy is trusted.
    #[must_use]
    pub fn with_standing(mut self, side: CopySide, standing: CopyStanding) -> Self {
        self.copies[side.index()].standing = standing;
        self
    }

    /// Raises a copy's epoch, and never lowers it.
    #[must_use]
    pub fn with_epoch_at_least(mut self, side: CopySide, epoch: u64) -> Self {
        self.copies[side.index()].epoch = self.epoch(side).max(epoch);
        self
    }

    /// Lets the primary go on without its peer.
    ///
    /// # Panics
    /// If the primary is not current.
    #[must_use]
    pub fn with_primary_alone(self) -> Self {
        assert!(self.is_current(self.primary), "only a current copy goes on alone");
        self.with_standing(self.primary, CopyStanding::Alone)
            .with_standing(self.primary.peer(), CopyStanding::Out)
    }
}
