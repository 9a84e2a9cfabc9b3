//! Replaces the parts of `pariter` with which rustic connects the steps of a backup.
//!
//! The original gives each step a thread, or one for each core, and hands over one file at a time. For a small file,
//! that takes longer than the steps do, and the memory grows with the cores. Here each step runs on the thread of the
//! next one. rustic still has one thread to hash, one to compress and one to upload. Remove this patch when rustic
//! lets its caller choose the threads.

use std::iter::Map;
use std::thread::Scope;

/// The methods that rustic calls.
pub trait IteratorExt: Iterator + Sized {
    /// Like [`Iterator::map`].
    fn parallel_map_scoped<T, F: FnMut(Self::Item) -> T>(self, _: &Scope<'_, '_>, step: F) -> Map<Self, F> {
        self.map(step)
    }

    /// Reads nothing ahead.
    #[must_use]
    fn readahead_scoped(self, _: &Scope<'_, '_>) -> Self {
        self
    }
}

impl<I: Iterator> IteratorExt for I {}
