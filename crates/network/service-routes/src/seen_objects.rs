//! Tells what differs between two lists of a cache. A cache keeps the allocation of an object until that changes, so
//! no object is read for this.

use std::collections::HashSet;
use std::sync::Arc;

/// The latest list.
pub struct SeenObjects<T>(Vec<Arc<T>>);

/// A changed object is in both lists: its old state is removed, and its new one added.
pub struct ListChanges<T> {
    /// What only the earlier list has.
    pub removed: Vec<Arc<T>>,
    /// What only the later list has.
    pub added: Vec<Arc<T>>,
}

impl<T> Default for SeenObjects<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T> SeenObjects<T> {
    /// Takes the next list.
    pub fn replace(&mut self, list: Vec<Arc<T>>) -> ListChanges<T> {
        let earlier = std::mem::replace(&mut self.0, list);
        let is_same = |(old, new): &(&Arc<T>, &Arc<T>)| Arc::ptr_eq(old, new);
        let same_start = earlier.iter().zip(&self.0).take_while(is_same).count();
        let old = &earlier[same_start..];
        let new = &self.0[same_start..];
        let same_end = old.iter().rev().zip(new.iter().rev()).take_while(is_same).count();
        let old = &old[..old.len() - same_end];
        let new = &new[..new.len() - same_end];
        ListChanges { removed: only_in(old, new), added: only_in(new, old) }
    }

    /// The latest list.
    #[must_use]
    pub fn all(&self) -> &[Arc<T>] {
        &self.0
    }
}

impl<T> ListChanges<T> {
    /// Whether both lists have the same objects.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.removed.is_empty() && self.added.is_empty()
    }

    /// The old and the new states.
    pub fn all(&self) -> impl Iterator<Item = &T> {
        self.removed.iter().chain(&self.added).map(Arc::as_ref)
    }
}

fn only_in<T>(list: &[Arc<T>], other: &[Arc<T>]) -> Vec<Arc<T>> {
    let others: HashSet<*const T> = other.iter().map(Arc::as_ptr).collect();
    list.iter().filter(|object| !others.contains(&Arc::as_ptr(object))).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_new_allocations_are_changes() {
        let objects = ['a', 'b', 'c', 'd', 'b'].map(Arc::new);
        let mut seen = SeenObjects::default();
        let changes = [&[0, 1, 2][..], &[0, 1, 2], &[0, 4, 2], &[3, 4], &[3, 4, 0], &[]].map(|indexes| {
            let changes = seen.replace(indexes.iter().map(|index| objects[*index].clone()).collect());
            let text = |list: &[Arc<char>]| list.iter().map(|name| **name).collect::<String>();
            format!("-{} +{}", text(&changes.removed), text(&changes.added))
        });
        assert_eq!(changes, ["- +abc", "- +", "-b +b", "-ac +d", "- +a", "-dba +"]);
    }
}
