//! Properties of the state machine over random histories, and the generators for them.

use std::assert_matches;
use std::collections::BTreeMap;

use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;

use crate::event_ring::MAX_RING_BYTES;
use crate::{
    DecodeError, EventKind, Key, Operation, Precondition, ProposalId, RefusalReason, State, Transaction,
    TransactionReply,
};

/// Few keys, so that transactions often touch the same object.
fn keys() -> impl Strategy<Value = Key> {
    let resources = prop::sample::select(vec!["pods", "apps/deployments", "nodes"]);
    let namespaces = prop::sample::select(vec!["", "a", "b"]);
    let names = prop::sample::select(vec!["x", "y", "z"]);
    (resources, namespaces, names).prop_map(|(resource, namespace, name)| Key::new(resource, namespace, name))
}

fn values() -> impl Strategy<Value = Bytes> {
    let pod = "(n1|n2)?".prop_map(|node| format!(r#"{{"spec":{{"nodeName":"{node}"}}}}"#).into_bytes());
    prop_oneof![vec(any::<u8>(), 0..40), pod].prop_map(Bytes::from)
}

fn operations() -> impl Strategy<Value = Operation> {
    prop_oneof![
        3 => (keys(), values()).prop_map(|(key, value)| Operation::Put(key, value)),
        1 => keys().prop_map(Operation::Delete),
    ]
}

fn preconditions() -> impl Strategy<Value = Precondition> {
    prop_oneof![
        keys().prop_map(Precondition::Absent),
        keys().prop_map(Precondition::Exists),
        (keys(), 0..30_u64).prop_map(|(key, revision)| Precondition::AtRevision(key, revision)),
    ]
}

fn any_transaction() -> impl Strategy<Value = Transaction> {
    let fence = prop::option::of(0..3_u64);
    let id = prop::option::of(any::<u64>().prop_map(ProposalId::from_random));
    (vec(preconditions(), 0..2), vec(operations(), 0..4), fence, id).prop_map(
        |(preconditions, operations, fence, id)| Transaction {
            preconditions,
            operations,
            fence,
            id,
            author: fence.map(|number| {
                Box::new(crate::ChangeAuthor { user: number.to_string(), ..Default::default() })
            }),
            is_unattributed: id.is_none(),
        },
    )
}

/// A history: transactions, each in the term of its entry.
pub(crate) fn transactions() -> impl Strategy<Value = Vec<(Transaction, u64)>> {
    vec((any_transaction(), 0..3_u64), 0..40)
}

/// The state after a history.
pub(crate) fn replica(history: &[(Transaction, u64)]) -> State {
    let mut state = State::default();
    for (transaction, term) in history {
        state.apply(transaction, *term);
    }
    state
}

/// Creates or replaces a pod.
pub(crate) fn put(state: &mut State, name: &str, value: Bytes) {
    let operations = vec![Operation::Put(Key::new("pods", "default", name), value)];
    state.apply(&Transaction { operations, ..Transaction::default() }, 1);
}

/// A model of `apply` on a plain map.
#[derive(Default)]
struct ReferenceModel {
    objects: BTreeMap<Key, (Bytes, u64)>,
    revision: u64,
}

impl ReferenceModel {
    fn apply(&mut self, transaction: &Transaction, term: u64) -> TransactionReply {
        if transaction.fence.is_some_and(|fence| fence != term) {
            return TransactionReply::Refused(RefusalReason::Fenced { term });
        }
        for (index, precondition) in transaction.preconditions.iter().enumerate() {
            let (Precondition::Absent(key) | Precondition::Exists(key) | Precondition::AtRevision(key, _)) =
                precondition;
            let found = self.objects.get(key).map(|(_, revision)| *revision);
            let holds = match precondition {
                Precondition::Absent(_) => found.is_none(),
                Precondition::Exists(_) => found.is_some(),
                Precondition::AtRevision(_, expected) => found == Some(*expected),
            };
            if !holds {
                return TransactionReply::Refused(RefusalReason::Precondition { index, found });
            }
        }
        let revisions =
            transaction.operations.iter().map(|operation| self.apply_operation(operation)).collect();
        TransactionReply::Applied { revisions }
    }

    fn apply_operation(&mut self, operation: &Operation) -> u64 {
        match operation {
            Operation::Put(key, value) => {
                self.revision += 1;
                self.objects.insert(key.clone(), (value.clone(), self.revision));
            }
            Operation::Delete(key) => self.revision += u64::from(self.objects.remove(key).is_some()),
        }
        self.revision
    }
}

proptest! {
    #[test]
    fn replicas_are_identical(history in transactions()) {
        let mut one = State::default();
        let mut other = State::default();
        for (transaction, term) in &history {
            // The other replica gets it from the log.
            let decoded = Transaction::decode(transaction.encode()).expect("encoding round-trips");
            prop_assert_eq!(one.apply(transaction, *term), other.apply(&decoded, *term));
            prop_assert_eq!(one.hash(), other.hash());
        }
        prop_assert_eq!(format!("{one:?}"), format!("{other:?}"));
    }

    #[test]
    fn apply_matches_the_model(history in transactions()) {
        let mut state = State::default();
        let mut model = ReferenceModel::default();
        for (transaction, term) in &history {
            prop_assert_eq!(state.apply(transaction, *term), model.apply(transaction, *term));
        }
        prop_assert_eq!(state.revision(), model.revision);
        let objects = state.objects().map(|(key, entry)| (key, (entry.value.clone(), entry.revision)));
        prop_assert!(objects.eq(model.objects));
    }

    #[test]
    fn clone_never_changes(before in transactions(), after in transactions()) {
        let mut state = replica(&before);
        let clone = state.clone();
        let printed = format!("{state:?}");
        for (transaction, term) in &after {
            state.apply(transaction, *term);
        }
        prop_assert_eq!(format!("{clone:?}"), printed);
    }

    #[test]
    fn replaying_events_yields_the_current_state(before in transactions(), after in transactions()) {
        let mut state = replica(&before);
        let past = state.clone();
        let from = state.revision();
        for (transaction, term) in &after {
            state.apply(transaction, *term);
        }
        for resource in ["pods", "apps/deployments", "nodes"] {
            let mut objects: BTreeMap<Key, Bytes> = listing(&past, resource);
            let mut last = from;
            for event in state.events_after(resource, from).expect("small histories stay in the ring") {
                prop_assert!(event.revision > last, "revisions increase strictly");
                last = event.revision;
                let old = match event.kind {
                    EventKind::Deleted => objects.remove(&event.key),
                    EventKind::Added | EventKind::Modified => objects.insert(event.key, event.value),
                };
                prop_assert_eq!(old.is_none(), event.kind == EventKind::Added);
                prop_assert_eq!(old.unwrap_or_default(), event.previous);
            }
            prop_assert_eq!(objects, listing(&state, resource));
        }
    }

    #[test]
    fn earlier_revisions_can_be_restored(before in transactions(), after in transactions()) {
        let mut state = replica(&before);
        let past = state.clone();
        for (transaction, term) in &after {
            state.apply(transaction, *term);
        }
        for resource in ["pods", "apps/deployments", "nodes"] {
            let events = state.events_after(resource, past.revision()).expect("small histories stay in the ring");
            let rewound = state.reverted(events.iter(), past.revision());
            prop_assert_eq!(rewound.revision(), past.revision());
            prop_assert!(rewound.list(resource, None).eq(past.list(resource, None)));
        }
    }

    #[test]
    fn transactions_survive_their_encoding(transaction in any_transaction()) {
        prop_assert_eq!(Transaction::decode(transaction.encode()).expect("encoding round-trips"), transaction);
    }

    #[test]
    fn replies_survive_their_encoding(reply in replies()) {
        prop_assert_eq!(TransactionReply::decode(reply.encode()).expect("encoding round-trips"), reply);
    }

    #[test]
    fn decoding_arbitrary_bytes_never_panics(bytes in vec(any::<u8>(), 0..200)) {
        // Any result is acceptable, as long as nothing panics.
        let _ = Transaction::decode(bytes.clone().into());
        let _ = TransactionReply::decode(bytes.into());
    }

    #[test]
    fn list_is_a_range_of_the_objects(history in transactions(), key in keys()) {
        let state = replica(&history);
        let after = Some((&*key.namespace, &*key.name));
        let listing = state.list_after(&key.resource, Some(&key.namespace), after);
        let expected = state.objects().filter(|(found, _)| {
            (&found.resource, &found.namespace) == (&key.resource, &key.namespace) && found.name > key.name
        });
        prop_assert!(listing.map(|(_, name, _)| name.clone()).eq(expected.map(|(found, _)| found.name)));
    }
}

fn replies() -> impl Strategy<Value = TransactionReply> {
    prop_oneof![
        vec(any::<u64>(), 0..5).prop_map(|revisions| TransactionReply::Applied { revisions }),
        (0..9_usize, prop::option::of(any::<u64>())).prop_map(|(index, found)| TransactionReply::Refused(
            RefusalReason::Precondition { index, found }
        )),
        any::<u64>().prop_map(|term| TransactionReply::Refused(RefusalReason::Fenced { term })),
    ]
}

fn listing(state: &State, resource: &str) -> BTreeMap<Key, Bytes> {
    let objects = state.objects().filter(|(key, _)| &*key.resource == resource);
    objects.map(|(key, entry)| (key, entry.value.clone())).collect()
}

#[test]
fn newer_format_is_refused() {
    // Field 1, the format, is 7.
    let newer = Transaction::decode(vec![0x08, 7].into());
    assert_matches!(newer, Err(DecodeError::Newer { found: 7 }));
}

#[test]
fn stored_transactions_of_early_releases_are_unattributed() {
    let is_unattributed = |bytes| Transaction::decode(bytes).expect("valid").is_unattributed;
    assert_eq!([vec![0x08, 1].into(), Transaction::default().encode()].map(is_unattributed), [true, false]);
}

#[test]
fn stored_transaction_with_a_leaders_hash_applies() {
    let operations = vec![Operation::Put(Key::new("pods", "default", "a"), "1".into())];
    let transaction = Transaction { operations, ..Transaction::default() };
    // Field 5 has a revision and a hash.
    let hash: &[u8] = &[0x2a, 11, 0x08, 7, 0x11, 1, 2, 3, 4, 5, 6, 7, 8];
    let stored = Transaction::decode([&transaction.encode()[..], hash].concat().into()).expect("valid");
    assert_eq!(stored, transaction);
    assert_eq!(State::default().apply(&stored, 1), TransactionReply::Applied { revisions: vec![1] });
}

#[test]
fn ring_is_bounded_by_bytes_and_reports_its_floor() {
    let value = Bytes::from(vec![b'x'; 512 << 10]);
    let key = Key::new("pods", "default", "large");
    let mut state = State::default();
    for _ in 0..20 {
        let operations = vec![Operation::Put(key.clone(), value.clone())];
        state.apply(&Transaction { operations, ..Transaction::default() }, 1);
    }
    let floor = state.events_after("pods", 0).expect_err("oldest events are dropped").floor;
    let kept = state.events_after("pods", floor).expect("events after the floor are retained");
    assert_eq!(kept.len() as u64, 20 - floor);
    assert_eq!(kept.first().map(|event| event.revision), Some(floor + 1));
    let bytes: usize = kept.iter().map(|event| event.value.len() + event.previous.len()).sum();
    assert!(bytes <= MAX_RING_BYTES && bytes > MAX_RING_BYTES / 2, "{bytes}");
    assert!(state.events_after("pods", floor - 1).is_err(), "one before the floor");
    assert_eq!(state.events_after("pods", 20).expect("current revision is valid"), []);
    assert_eq!(state.events_after("secrets", 0).expect("another ring"), []);
}
