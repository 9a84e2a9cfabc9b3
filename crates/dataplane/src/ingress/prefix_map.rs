//! Values by the start of a path.

use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, HashMap};

/// A lookup tries only the lengths that keys have, so one very long key does not make every long path
/// expensive.
#[derive(Clone, Debug, Default)]
pub(super) struct PrefixMap<T> {
    values: HashMap<String, T>,
    lengths: BTreeSet<usize>,
}

impl<T> PrefixMap<T> {
    pub(super) fn entry(&mut self, prefix: String) -> Entry<'_, String, T> {
        self.lengths.insert(prefix.len());
        self.values.entry(prefix)
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.values.values_mut()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// The values whose keys start `path`, with the length of each key, the longest first. A key counts
    /// only if `may_follow` accepts the rest of the path.
    pub(super) fn matching<'a>(
        &'a self,
        path: &str,
        may_follow: fn(&str) -> bool,
    ) -> impl Iterator<Item = (usize, &'a T)> {
        self.lengths.range(..=path.len()).rev().filter_map(move |length| {
            let (prefix, _) = path.split_at_checked(*length).filter(|(_, rest)| may_follow(rest))?;
            Some((*length, self.values.get(prefix)?))
        })
    }
}

/// Whether a prefix with this rest consists of whole path elements.
pub(super) fn ends_element(rest: &str) -> bool {
    rest.is_empty() || rest.starts_with('/')
}
