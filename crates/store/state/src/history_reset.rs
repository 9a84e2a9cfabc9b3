//! Separates a state from its history, for a backup and for the cluster that is restored from it.

use crate::{ObjectEntry, State};

impl State {
    /// The same objects without their events. Watches from earlier revisions must list again.
    #[must_use]
    pub fn without_events(self) -> Self {
        Self { rings: Default::default(), floor: self.revision, ..self }
    }

    /// Gives every object a new revision above `revision`, in the order of their changes, and drops the
    /// events. Raising only the state's revision would not do: a client that knows a later version of an
    /// object would take the restored one for stale.
    #[must_use]
    pub fn renumbered_after(&self, revision: u64) -> Self {
        let mut objects: Vec<_> = self.objects().collect();
        objects.sort_by_key(|(_, entry)| entry.revision);
        let mut state = Self { revision, ..Self::default() };
        for (key, entry) in objects {
            state.revision += 1;
            state.restore(key, ObjectEntry { value: entry.value.clone(), revision: state.revision });
        }
        state.without_events()
    }
}

#[cfg(test)]
mod tests {
    use crate::tests::put;
    use crate::{Compacted, State};

    #[test]
    fn renumbering_keeps_the_order_of_changes_and_expires_watches() {
        let mut state = State::default();
        for (name, value) in [("a", "1"), ("b", "2"), ("a", "3")] {
            put(&mut state, name, value.into());
        }
        let state = state.renumbered_after(100);
        let objects: Vec<_> = state.objects().map(|(_, entry)| (&entry.value[..], entry.revision)).collect();
        assert_eq!(objects, [(&b"3"[..], 102), (&b"2"[..], 101)]);
        assert_eq!(state.events_after("pods", 100), Err(Compacted { floor: 102 }));
        assert_eq!(state.events_after("pods", state.revision()), Ok(Vec::new()));
    }
}
