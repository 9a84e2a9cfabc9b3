//! Decides whether this master may vote, and whom it may follow.
//!
//! Raft trusts a master to remember its vote and the entries that it acknowledged. One with an older or an empty
//! folder does not, and could help to elect a leader that lacks committed entries. It recovers as a replica does
//! in Viewstamped Replication:
//!
//! ```text
//! Granted ──another master knows more of it──► Suspended ──it knows the term of a voter in every majority──┐
//!    └◄───────────────it has all that is committed─────────────── CatchingUp ◄─────────────────────────────┘
//! ```
//!
//! A master that was set back does not know it. So it neither gives nor asks for a member's vote until it has heard
//! from that member since its start.

use crate::proto::v1::HealthReport;

/// The part that this master may take in Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum VotingRight {
    Granted,
    /// It follows nobody: it may have voted for a newer leader than the one that calls.
    Suspended,
    /// It follows leaders of at least this term, and does not vote.
    CatchingUp {
        min_term: u64,
    },
}

impl VotingRight {
    pub(super) fn is_rebuilding(self) -> bool {
        matches!(self, Self::Suspended | Self::CatchingUp { .. })
    }

    pub(super) fn may_follow(self, term: u64) -> bool {
        match self {
            Self::Granted => true,
            Self::Suspended => false,
            Self::CatchingUp { min_term } => term >= min_term,
        }
    }
}

/// The newest term in which a leader may have been elected, if the reports of other masters are enough to tell.
pub(super) fn newest_term<'a>(reports: impl Iterator<Item = (u64, &'a HealthReport)>) -> Option<u64> {
    let reports: Vec<_> = reports.filter(|(_, report)| !report.is_rebuilding).collect();
    let voters = &reports.iter().max_by_key(|(_, report)| report.applied_index)?.1.voters;
    let terms =
        Vec::from_iter(reports.iter().filter(|(id, _)| voters.contains(id)).map(|(_, report)| report.term));
    let silent_voters = voters.len() - terms.len();
    if silent_voters > voters.len() / 2 {
        return None;
    }
    terms.into_iter().max()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_majority_must_have_a_voter_that_reported() {
        // Master 1 rebuilds. The others report their id as their term.
        let term = |voters: u64, reporting: &[u64], rebuilding: u64| {
            let report = |id| HealthReport {
                term: id,
                voters: (1..=voters).collect(),
                is_rebuilding: id == rebuilding,
                ..HealthReport::default()
            };
            let reports = Vec::from_iter(reporting.iter().map(|id| (*id, report(*id))));
            newest_term(reports.iter().map(|(id, report)| (*id, report)))
        };
        assert_eq!([term(2, &[], 0), term(2, &[2], 0)], [None, Some(2)]);
        assert_eq!([term(3, &[3], 0), term(3, &[2, 3], 0), term(3, &[2, 3], 2)], [None, Some(3), None]);
        assert_eq!(term(3, &[2, 4], 0), None, "a learner does not count");
        assert_eq!([term(5, &[2, 3], 0), term(5, &[2, 3, 4], 0)], [None, Some(4)]);
    }
}
