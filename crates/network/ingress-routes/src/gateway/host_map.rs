//! Values by host name. In the Gateway API a star stands for one or more labels, and the empty name for every host.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

/// The longest name of DNS. It bounds the work for a host with many dots.
const MAX_NAME_BYTES: usize = 253;

/// A map whose keys may be wildcards. One is stored without its star, so that each suffix of a host can be
/// looked up.
#[derive(Clone, Debug)]
pub(super) struct HostMap<T>(HashMap<Arc<str>, T>);

impl<T> Default for HostMap<T> {
    fn default() -> Self {
        Self(HashMap::new())
    }
}

impl<T> HostMap<T> {
    pub(super) fn entry(&mut self, name: &str) -> Entry<'_, Arc<str>, T> {
        self.0.entry(name.trim_start_matches('*').into())
    }

    /// Makes a name without a star have what it has in `source`.
    pub(super) fn copy_from(&mut self, source: &Self, host: &str)
    where
        T: Clone,
    {
        match source.0.get_key_value(host) {
            Some((name, value)) => self.0.insert(Arc::clone(name), value.clone()),
            None => self.0.remove(host),
        };
    }

    /// The values whose names cover a host in lower case, the narrowest first.
    pub(super) fn matching<'a>(&'a self, host: &str) -> impl Iterator<Item = &'a T> {
        let domains = host.match_indices('.').map(|(start, _)| &host[start..]);
        let names =
            [host].into_iter().chain(domains).filter(|name| (1..=MAX_NAME_BYTES).contains(&name.len()));
        names.chain([""]).filter_map(|name| self.0.get(name))
    }

    pub(super) fn contains(&self, host: &str) -> bool {
        self.0.contains_key(host)
    }

    /// The names that both maps have, with both values.
    pub(super) fn pairs_mut<'a>(
        &'a mut self,
        other: &'a Self,
    ) -> impl Iterator<Item = (&'a str, &'a mut T, &'a T)> {
        self.0.iter_mut().filter_map(|(name, value)| Some((&**name, value, other.0.get(name)?)))
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &T> {
        self.0.values()
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.0.values_mut()
    }
}

/// The narrower of two names, if the other covers it.
pub(super) fn intersect<'a>(first: &'a str, second: &'a str) -> Option<&'a str> {
    let covers = |wide: &str, narrow: &str| {
        wide.is_empty()
            || wide == narrow
            || wide.strip_prefix('*').is_some_and(|domain| narrow.ends_with(domain))
    };
    if covers(first, second) { Some(second) } else { covers(second, first).then_some(first) }
}
