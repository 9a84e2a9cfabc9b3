//! The id of a proposal. Events store the id of their transaction, so that a proposer who lost the
//! reply can find out whether it was applied.

use std::num::NonZeroU64;

/// A random id of a proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProposalId(NonZeroU64);

impl ProposalId {
    /// Creates an id from a random number. Zero means "no id" on the wire, and becomes one.
    #[must_use]
    pub fn from_random(random: u64) -> Self {
        Self(NonZeroU64::new(random).unwrap_or(NonZeroU64::MIN))
    }

    /// Encodes an optional id. Zero means none.
    pub(crate) fn to_wire(id: Option<Self>) -> u64 {
        id.map_or(0, |id| id.0.get())
    }

    pub(crate) fn from_wire(number: u64) -> Option<Self> {
        NonZeroU64::new(number).map(Self)
    }
}
