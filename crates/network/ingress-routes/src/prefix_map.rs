//! Values by the start of a path.

use std::collections::{BTreeSet, HashMap};

/// Most hosts have one key, and a table may have thousands of hosts.
#[derive(Clone, Debug, Default)]
pub(crate) struct PrefixMap<T> {
    only: Option<(String, T)>,
    /// Takes over from `only` with the second key.
    several: Option<Box<PrefixIndex<T>>>,
}

/// A lookup tries only the lengths that keys have, so one very long key does not make every long path
/// expensive.
#[derive(Clone, Debug, Default)]
struct PrefixIndex<T> {
    values: HashMap<String, T>,
    lengths: BTreeSet<usize>,
}

impl<T: Default> PrefixIndex<T> {
    fn get_or_default(&mut self, prefix: String) -> &mut T {
        self.lengths.insert(prefix.len());
        self.values.entry(prefix).or_default()
    }
}

impl<T: Default> PrefixMap<T> {
    pub(crate) fn get_or_default(&mut self, prefix: String) -> &mut T {
        if let Some((first, value)) = self.only.take_if(|(first, _)| *first != prefix) {
            *self.several.get_or_insert_default().get_or_default(first) = value;
        }
        match &mut self.several {
            Some(index) => index.get_or_default(prefix),
            None => &mut self.only.get_or_insert_with(|| (prefix, T::default())).1,
        }
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.only
            .iter_mut()
            .map(|(_, value)| value)
            .chain(self.several.iter_mut().flat_map(|index| index.values.values_mut()))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.only.is_none() && self.several.is_none()
    }

    /// The values whose keys start `path`, with the length of each key, the longest first. A key counts
    /// only if `may_follow` accepts the rest of the path.
    pub(crate) fn matching<'a>(
        &'a self,
        path: &str,
        may_follow: fn(&str) -> bool,
    ) -> impl Iterator<Item = (usize, &'a T)> {
        let only = self.only.as_ref().filter(|(prefix, _)| path.strip_prefix(prefix).is_some_and(may_follow));
        let indexed = self.several.iter().flat_map(move |index| {
            index.lengths.range(..=path.len()).rev().filter_map(move |length| {
                let (prefix, _) = path.split_at_checked(*length).filter(|(_, rest)| may_follow(rest))?;
                Some((*length, index.values.get(prefix)?))
            })
        });
        only.map(|(prefix, value)| (prefix.len(), value)).into_iter().chain(indexed)
    }
}

/// Whether a prefix with this rest consists of whole path elements.
pub(crate) fn ends_element(rest: &str) -> bool {
    rest.is_empty() || rest.starts_with('/')
}
