//! Detects that this master was removed from the cluster.
//!
//! The entry that removes a master is not replicated to it. The removed master loses its leader and
//! asks for votes. Each answer says whether the peer's newest applied membership contains the asking
//! master. A single "no" proves nothing, because the peer may lag. Removal is proven once one committed
//! membership contains the master and a later one does not: Raft ids are never reused.
//!
//! A learner asks for no votes, and a master without reachable peers gets no answers. Neither detects
//! its removal.

use tokio::sync::watch;

use crate::types::StoredMembership;

/// What a peer's newest applied membership says about a master.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MembershipObservation {
    /// The log index of that membership.
    pub(crate) membership_index: u64,
    /// Whether the membership contains the master, as a voter or a learner.
    pub(crate) is_member: bool,
}

impl MembershipObservation {
    /// `None` if no membership was applied yet.
    pub(crate) fn from_applied(id: u64, applied: &StoredMembership) -> Option<Self> {
        let membership_index = applied.log_id().as_ref()?.index;
        Some(Self { membership_index, is_member: applied.membership().get_node(&id).is_some() })
    }
}

/// Everything that is known about one master's membership.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RemovalEvidence {
    /// The index of the newest membership that contains the master.
    last_index_as_member: Option<u64>,
    /// The index of the newest membership that does not.
    last_index_as_absent: Option<u64>,
}

impl RemovalEvidence {
    /// The leader has confirmed the removal to this master. No observation outweighs that.
    pub(crate) const CONFIRMED: Self =
        Self { last_index_as_member: Some(0), last_index_as_absent: Some(u64::MAX) };

    pub(crate) fn add(&mut self, observation: MembershipObservation) {
        let newest = if observation.is_member {
            &mut self.last_index_as_member
        } else {
            &mut self.last_index_as_absent
        };
        *newest = (*newest).max(Some(observation.membership_index));
    }

    fn merge(self, other: Self) -> Self {
        let last_index_as_member = self.last_index_as_member.max(other.last_index_as_member);
        Self {
            last_index_as_member,
            last_index_as_absent: self.last_index_as_absent.max(other.last_index_as_absent),
        }
    }

    /// Whether the master was a member and was removed later.
    fn proves_removal(self) -> bool {
        self.last_index_as_member.is_some() && self.last_index_as_absent > self.last_index_as_member
    }
}

/// Waits until the removal of this master is proven, by memberships that it applied itself or that
/// peers reported. Never completes if the store stops first.
pub(crate) async fn wait_until_removed(
    own_id: u64,
    mut applied: watch::Receiver<StoredMembership>,
    mut removal_evidence: watch::Receiver<RemovalEvidence>,
) {
    let mut own = RemovalEvidence::default();
    loop {
        if let Some(observation) = MembershipObservation::from_applied(own_id, &applied.borrow_and_update()) {
            own.add(observation);
        }
        if own.merge(*removal_evidence.borrow_and_update()).proves_removal() {
            return;
        }
        let changed = tokio::select! {
            changed = applied.changed() => changed,
            changed = removal_evidence.changed() => changed,
        };
        if changed.is_err() {
            return std::future::pending().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proves(removal_evidence: &[(u64, bool)]) -> bool {
        let mut evidence = RemovalEvidence::default();
        for (membership_index, is_member) in removal_evidence {
            evidence
                .add(MembershipObservation { membership_index: *membership_index, is_member: *is_member });
        }
        evidence.proves_removal()
    }

    #[test]
    fn only_a_later_membership_proves_removal() {
        let cases: [(&[(u64, bool)], bool); 7] = [
            (&[], false),
            (&[(7, true)], false),
            // A joining master that the peer does not know yet.
            (&[(7, false)], false),
            (&[(7, false), (9, true)], false),
            (&[(7, true), (9, false)], true),
            // Neither the order of observations nor lagging peers matter.
            (&[(9, false), (7, true)], true),
            (&[(7, true), (3, false), (9, false), (5, true)], true),
        ];
        for (removal_evidence, expected) in cases {
            assert_eq!(proves(removal_evidence), expected, "{removal_evidence:?}");
        }
    }
}
