//! Finds the objects with certain labels, so that a selector does not visit all objects of its resource.
//!
//! The index follows from the objects. It is not hashed, stored or sent. It keeps only the hash of a label, so a
//! lookup may find too many objects, and its caller tests each.

use std::ops::Bound;

use imbl::{OrdMap, OrdSet};
use smol_str::SmolStr;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::state::{NamespacedName, list_start};
use crate::{Key, ObjectEntry, State, json_scan};

/// The hash of a label, and an object that has it.
type LabeledObject = (u64, NamespacedName);

#[derive(Clone, Debug, Default)]
pub(crate) struct LabelIndex(OrdMap<SmolStr, OrdSet<LabeledObject>>);

impl LabelIndex {
    /// Follows the change of an object from one value to another.
    pub(crate) fn update(&mut self, key: &Key, old: Option<&[u8]>, new: Option<&[u8]>) {
        let [before, after] = [old, new].map(|value| -> Vec<u64> {
            value.into_iter().flat_map(json_scan::labels).map(hash_label).collect()
        });
        if before == after {
            return;
        }
        let labeled = self.0.entry(key.resource.clone()).or_default();
        let with = |label| (label, (key.namespace.clone(), key.name.clone()));
        for label in before {
            labeled.remove(&with(label));
        }
        labeled.extend(after.into_iter().map(with));
        if labeled.is_empty() {
            self.0.remove(&key.resource);
        }
    }
}

fn hash_label((key, value): (&str, &str)) -> u64 {
    xxh3_64_with_seed(value.as_bytes(), xxh3_64(key.as_bytes()))
}

impl State {
    /// Like [`State::list_after`], without most objects that lack one of the labels. The time follows the number
    /// of objects with the rarest label.
    pub fn list_labeled<'a>(
        &'a self,
        resource: &str,
        namespace: Option<&'a str>,
        labels: &[(&str, &str)],
        after: Option<(&str, &str)>,
    ) -> Box<dyn Iterator<Item = (&'a SmolStr, &'a SmolStr, &'a ObjectEntry)> + 'a> {
        if labels.is_empty() {
            return Box::new(self.list_after(resource, namespace, after));
        }
        let labeled = self.by_label.0.get(resource);
        let objects = self.objects.get(resource);
        let labels: Vec<u64> = labels.iter().copied().map(hash_label).collect();
        let mut from = list_start(namespace, after);
        Box::new(std::iter::from_fn(move || {
            let found = next_with_all(labeled?, &labels, namespace, from.clone())?;
            from = Bound::Excluded(found.clone());
            Some((&found.0, &found.1, objects?.get(found)?))
        }))
    }
}

/// The first object with all labels. Each label in turn skips to its next object, until all stand at the same.
fn next_with_all<'a>(
    labeled: &'a OrdSet<LabeledObject>,
    labels: &[u64],
    namespace: Option<&str>,
    mut from: Bound<NamespacedName>,
) -> Option<&'a NamespacedName> {
    let mut candidate = None;
    let mut agreeing = 0;
    for label in labels.iter().cycle() {
        let range = (from.map(|name| (*label, name)), Bound::Unbounded);
        let (found_label, found) = labeled.range::<_, LabeledObject>(range).next()?;
        if found_label != label || namespace.is_some_and(|only| *found.0 != *only) {
            return None;
        }
        agreeing = if candidate.replace(found) == Some(found) { agreeing + 1 } else { 1 };
        if agreeing == labels.len() {
            break;
        }
        from = Bound::Included(found.clone());
    }
    candidate
}

#[cfg(test)]
mod tests {
    use proptest::collection::{btree_map, vec};
    use proptest::option;
    use proptest::prelude::*;

    use super::*;
    use crate::{Operation, Transaction};

    fn operation() -> impl Strategy<Value = Operation> {
        let labels = option::weighted(0.8, btree_map("[abc]", "[12]", 0..4));
        ("pods|ships", "[ab]", "[w-z]", labels).prop_map(|(resource, namespace, name, labels)| {
            let key = Key::new(&resource, &namespace, &name);
            let Some(labels) = labels else { return Operation::Delete(key) };
            let labels = format!("{labels:?}").replace(' ', "");
            Operation::Put(key, format!(r#"{{"metadata":{{"labels":{labels}}}}}"#).into())
        })
    }

    proptest! {
        #[test]
        fn lookups_agree_with_a_scan(
            operations in vec(operation(), 0..60),
            revision in 0..60_u64,
            labels in btree_map("[abc]", "[12]", 0..4),
            namespace in option::of("[ab]"),
            after in option::of("[w-z]"),
        ) {
            let mut state = State::default();
            state.apply(&Transaction { operations, ..Transaction::default() }, 1);
            let events = state.events_after("pods", revision).expect("small histories stay in the ring");
            let labels: Vec<_> = labels.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
            let namespace = namespace.as_deref();
            let after = after.as_deref().map(|name| (namespace.unwrap_or("a"), name));
            for state in [state.reverted(events.iter(), revision), state.renumbered_after(100), state] {
                let scan = state.list_after("pods", namespace, after).filter(|(.., pod)| {
                    labels.iter().all(|wanted| json_scan::labels(&pod.value).any(|label| label == *wanted))
                });
                prop_assert!(state.list_labeled("pods", namespace, &labels, after).eq(scan));
                let count = state.objects().flat_map(|(_, entry)| json_scan::labels(&entry.value)).count();
                prop_assert_eq!(state.by_label.0.values().map(OrdSet::len).sum::<usize>(), count);
            }
        }
    }
}
