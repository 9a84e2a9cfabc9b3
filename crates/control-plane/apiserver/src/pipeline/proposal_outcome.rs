//! Finds out whether a proposal was applied when its response was lost.
//!
//! The events of a proposal carry its id, so a write of another client is never mistaken for it,
//! even if the bytes are equal.

use xebec_state::{Operation, ProposalId, State, Transaction};

/// The outcome of a proposal, as far as a state shows it.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum ProposalOutcome {
    /// It was applied, with the revision of each operation.
    Applied(Vec<u64>),
    /// It is not applied in this state.
    NotApplied,
    /// The events are no longer available.
    Unknown,
}

/// Searches for the events of a proposal that was decided at revision `base`.
pub(super) fn find_outcome(
    state: &State,
    transaction: &Transaction,
    id: ProposalId,
    base: u64,
) -> ProposalOutcome {
    let mut revisions = Vec::new();
    let mut last = base;
    let mut applied = false;
    for operation in &transaction.operations {
        let (Operation::Put(key, _) | Operation::Delete(key)) = operation;
        let Ok(events) = state.events_after(&key.resource, base) else { return ProposalOutcome::Unknown };
        let own = events.iter().find(|event| event.key == *key && event.proposal == Some(id));
        if let Some(event) = own {
            last = event.revision;
            applied = true;
        }
        // A delete of a missing key has no event. It has the revision of the previous operation.
        revisions.push(last);
    }
    if applied { ProposalOutcome::Applied(revisions) } else { ProposalOutcome::NotApplied }
}

#[cfg(test)]
mod tests {
    use super::*;
    use xebec_state::Key;

    fn key(name: &str) -> Key {
        Key::new("configmaps", "default", name)
    }

    fn put(name: &str) -> Operation {
        Operation::Put(key(name), "{}".into())
    }

    fn transaction(operations: Vec<Operation>, id: Option<u64>) -> Transaction {
        Transaction { operations, id: id.map(ProposalId::from_random), ..Transaction::default() }
    }

    /// The outcome of the proposal with id 7 after these transactions.
    fn outcome(operations: Vec<Operation>, happened: &[Transaction]) -> ProposalOutcome {
        let mut state = State::default();
        state.apply(&transaction(vec![put("there")], Some(1)), 1);
        for transaction in happened {
            state.apply(transaction, 1);
        }
        find_outcome(&state, &transaction(operations, Some(7)), ProposalId::from_random(7), 1)
    }

    #[test]
    fn events_of_other_proposals_are_ignored() {
        let operations =
            || vec![put("a"), Operation::Delete(key("nowhere")), Operation::Delete(key("there"))];
        let by = |id| transaction(operations(), id);
        assert_eq!(outcome(operations(), &[]), ProposalOutcome::NotApplied);
        assert_eq!(outcome(operations(), &[by(Some(7))]), ProposalOutcome::Applied(vec![2, 2, 3]));
        assert_eq!(outcome(operations(), &[by(Some(8))]), ProposalOutcome::NotApplied);
        assert_eq!(outcome(operations(), &[by(None)]), ProposalOutcome::NotApplied);
        assert_eq!(
            outcome(operations(), &[by(Some(8)), by(Some(7))]),
            ProposalOutcome::Applied(vec![4, 4, 4])
        );
    }
}
