//! [`DecodedObjects`]: the objects of one resource in a decoded form. Only changed objects are decoded again.

use imbl::OrdMap;
use smol_str::SmolStr;
use xebec_apimachinery::object::Object;
use xebec_state::{Key, State};

use crate::store::codec;

type NamespacedName = (SmolStr, SmolStr);

/// The decoded objects of one resource. Clones share memory.
#[derive(Clone)]
pub struct DecodedObjects<T> {
    /// Each object with its revision.
    objects: OrdMap<NamespacedName, (u64, T)>,
    /// [`State::changed_at`] at the last update.
    changed_at: Option<u64>,
}

/// An object before and after an update.
pub struct DecodedChange<T> {
    pub(super) old: Option<T>,
    pub(super) new: Option<T>,
}

impl<T> Default for DecodedObjects<T> {
    fn default() -> Self {
        Self { objects: OrdMap::new(), changed_at: None }
    }
}

impl<T: Clone> DecodedObjects<T> {
    /// Takes on the objects of a newer or an older state. An unreadable object counts as missing.
    pub fn update(
        &mut self,
        state: &State,
        resource: &str,
        decode: impl Fn(&Object) -> T,
    ) -> Vec<DecodedChange<T>> {
        let mut changes = Vec::new();
        for name in self.possibly_changed(state, resource) {
            let entry = state.get(&Key::new(resource, &name.0, &name.1));
            if entry.map(|entry| entry.revision) == self.objects.get(&name).map(|(revision, _)| *revision) {
                continue;
            }
            let new = entry.and_then(|entry| Some((entry.revision, decode(&codec::decode(entry).ok()?))));
            let old = match new.clone() {
                Some(new) => self.objects.insert(name, new),
                None => self.objects.remove(&name),
            };
            changes.push(DecodedChange { old: old.map(|(_, old)| old), new: new.map(|(_, new)| new) });
        }
        self.changed_at = Some(state.changed_at(resource));
        changes
    }

    /// The objects that have an event since the last update. If these events are not available, all objects
    /// that are in the state or were decoded before.
    fn possibly_changed(&self, state: &State, resource: &str) -> Vec<NamespacedName> {
        let known = self.changed_at.filter(|known| *known <= state.changed_at(resource));
        if let Some(events) = known.and_then(|known| state.events(resource, known).ok()) {
            return events.map(|event| (event.key.namespace.clone(), event.key.name.clone())).collect();
        }
        let stored = state.list(resource, None).map(|(namespace, name, _)| (namespace.clone(), name.clone()));
        stored.chain(self.objects.keys().cloned()).collect()
    }

    pub(super) fn get(&self, namespace: &SmolStr, name: &SmolStr) -> Option<&T> {
        self.objects.get(&(namespace.clone(), name.clone())).map(|(_, object)| object)
    }

    /// All objects, in the order of their namespaces and names.
    pub fn values(&self) -> impl Iterator<Item = &T> {
        self.objects.values().map(|(_, object)| object)
    }

    /// The objects of a namespace with their names.
    pub(super) fn in_namespace<'a>(
        &'a self,
        namespace: &'a str,
    ) -> impl Iterator<Item = (&'a SmolStr, &'a T)> {
        let first: NamespacedName = (namespace.into(), SmolStr::default());
        let later = self.objects.range::<_, NamespacedName>(first..);
        let own = later.take_while(move |((found, _), _)| **found == *namespace);
        own.map(|((_, name), (_, object))| (name, object))
    }
}

#[cfg(test)]
mod tests {
    use xebec_state::{Operation, Transaction};

    use super::*;

    #[test]
    fn only_changed_objects_are_decoded_whichever_state_comes_next() {
        let mut state = State::default();
        let mut write = |name: &str, text: Option<&str>| {
            let key = Key::new("roles", "shop", name);
            let operation = match text {
                Some(text) => Operation::Put(key, format!(r#"{{"text":"{text}"}}"#).into()),
                None => Operation::Delete(key),
            };
            let transaction = Transaction { operations: vec![operation], ..Transaction::default() };
            state.apply(&transaction, 1);
            state.clone()
        };
        write("a", Some("a1"));
        let [first, changed, deleted] = [write("b", Some("b1")), write("b", Some("b2")), write("a", None)];
        let mut decoded = DecodedObjects::default();
        for (state, expected_changes, expected) in [
            (first.clone(), 2, "a1 b1"),
            (changed.clone(), 1, "a1 b2"),
            (changed, 0, "a1 b2"),
            (first, 1, "a1 b1"),
            (deleted.without_events(), 2, "b2"),
        ] {
            let changes = decoded.update(&state, "roles", |object| object.text(&["text"]).to_owned());
            let texts: Vec<&str> = decoded.in_namespace("shop").map(|(_, text)| text.as_str()).collect();
            assert_eq!((changes.len(), texts.join(" ").as_str()), (expected_changes, expected));
        }
    }
}
