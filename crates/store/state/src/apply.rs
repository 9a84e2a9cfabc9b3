//! Applies one transaction. Deterministic: equal states and transactions give equal states, replies and
//! hashes on every replica.

use bytes::Bytes;
use xxhash_rust::xxh3::Xxh3;

use crate::event_ring::{Event, EventKind};
use crate::{
    Key, ObjectEntry, Operation, Precondition, ProposalId, RefusalReason, State, Transaction,
    TransactionReply,
};

impl State {
    /// Applies a transaction from a log entry of `term`.
    pub fn apply(&mut self, transaction: &Transaction, term: u64) -> TransactionReply {
        if transaction.fence.is_some_and(|fence| fence != term) {
            return TransactionReply::Refused(RefusalReason::Fenced { term });
        }
        for (index, precondition) in transaction.preconditions.iter().enumerate() {
            if let Err(found) = self.check_precondition(precondition) {
                return TransactionReply::Refused(RefusalReason::Precondition { index, found });
            }
        }
        let before = self.revision;
        let revisions = transaction
            .operations
            .iter()
            .map(|operation| self.apply_operation(operation, transaction.id))
            .collect();
        debug_assert!(
            self.revision - before <= transaction.operations.len() as u64,
            "an operation takes at most one revision"
        );
        debug_assert_eq!(self.objects.is_empty(), self.object_bytes == 0, "the size follows the objects");
        debug_assert!(!self.objects.is_empty() || self.hash == 0, "the hash depends on the objects alone");
        TransactionReply::Applied { revisions }
    }

    fn check_precondition(&self, precondition: &Precondition) -> Result<(), Option<u64>> {
        let (Precondition::Absent(key) | Precondition::Exists(key) | Precondition::AtRevision(key, _)) =
            precondition;
        let found = self.get(key).map(|entry| entry.revision);
        let holds = match precondition {
            Precondition::Absent(_) => found.is_none(),
            Precondition::Exists(_) => found.is_some(),
            Precondition::AtRevision(_, expected) => found == Some(*expected),
        };
        if holds { Ok(()) } else { Err(found) }
    }

    fn apply_operation(&mut self, operation: &Operation, id: Option<ProposalId>) -> u64 {
        match operation {
            Operation::Put(key, value) => self.put(key, value.clone(), id),
            Operation::Delete(key) => self.delete(key, id),
        }
        self.revision
    }

    fn put(&mut self, key: &Key, value: Bytes, id: Option<ProposalId>) {
        self.revision += 1;
        let entry = ObjectEntry { value: value.clone(), revision: self.revision };
        self.hash = self.hash.wrapping_add(fingerprint(key, &entry));
        let (kind, previous) = match self.insert_entry(key, entry) {
            Some(old) => {
                self.hash = self.hash.wrapping_sub(fingerprint(key, &old));
                (EventKind::Modified, old)
            }
            None => (EventKind::Added, ObjectEntry { value: Bytes::new(), revision: 0 }),
        };
        self.publish(Event {
            kind,
            key: key.clone(),
            revision: self.revision,
            value,
            previous: previous.value,
            previous_revision: previous.revision,
            proposal: id,
        });
    }

    fn delete(&mut self, key: &Key, id: Option<ProposalId>) {
        let Some(old) = self.remove_entry(key) else { return };
        self.revision += 1;
        self.hash = self.hash.wrapping_sub(fingerprint(key, &old));
        self.publish(Event {
            kind: EventKind::Deleted,
            key: key.clone(),
            revision: self.revision,
            value: old.value.clone(),
            previous: old.value,
            previous_revision: old.revision,
            proposal: id,
        });
    }

    fn publish(&mut self, event: Event) {
        debug_assert!(event.previous_revision < event.revision, "a change is newer than what it replaces");
        let ring = self.rings.entry(event.key.resource.clone()).or_default();
        debug_assert!(ring.last_revision() < Some(event.revision), "watchers search the ring by revision");
        ring.push(event);
    }
}

/// The hash of one object. The state's hash is the sum over all objects, so it does not depend on
/// their order and is updated in O(1).
pub(crate) fn fingerprint(key: &Key, entry: &ObjectEntry) -> u64 {
    let mut hasher = Xxh3::new();
    for part in [&key.resource, &key.namespace, &key.name] {
        hasher.update(&(part.len() as u64).to_le_bytes());
        hasher.update(part.as_bytes());
    }
    hasher.update(&entry.revision.to_le_bytes());
    hasher.update(&entry.value);
    hasher.digest()
}
