//! What the routes of one namespace have used of its limits. Its older routes use them first.

use crate::pattern::PatternAllowance;

pub(super) const MAX_ENTRIES_PER_NAMESPACE: usize = 100_000;

#[derive(Default)]
pub(super) struct NamespaceUsage {
    pub(super) patterns: PatternAllowance,
    granted_entries: usize,
    /// Includes the refused ones.
    requested_entries: usize,
}

impl NamespaceUsage {
    /// Returns whether they fit.
    pub(super) fn take_entries(&mut self, count: usize) -> bool {
        self.requested_entries += count;
        let fits = self.granted_entries + count <= MAX_ENTRIES_PER_NAMESPACE;
        if fits {
            self.granted_entries += count;
        }
        fits
    }

    /// Counts what other routes of the namespace have asked for.
    pub(super) fn add(&mut self, other: &Self) {
        self.patterns.add(&other.patterns);
        self.requested_entries += other.requested_entries;
    }

    /// Whether a limit may have been reached, so that one route can cost another its place.
    pub(super) fn is_exhausted(&self) -> bool {
        self.patterns.is_exhausted() || self.requested_entries > MAX_ENTRIES_PER_NAMESPACE
    }
}
