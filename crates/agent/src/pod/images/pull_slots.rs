//! Limits the parallel pulls of each namespace, since each pull takes memory and threads. One limit for the node
//! would let a namespace with a slow registry hold up all others.

use crate::keyed_slots::KeyedSlots;

const MAX_PULLS_PER_NAMESPACE: usize = 4;

/// The slots of all namespaces. Clones share them.
pub(crate) type PullSlots = KeyedSlots<MAX_PULLS_PER_NAMESPACE>;

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn namespace_waits_only_for_its_own_pulls() {
        let slots = PullSlots::default();
        let try_acquire = |namespace| slots.acquire(namespace).now_or_never();
        let mut running: Vec<_> = (0..100).filter_map(|_| try_acquire("busy")).collect();
        assert_eq!(running.len(), MAX_PULLS_PER_NAMESPACE);
        assert!(try_acquire("other").is_some());
        running.pop();
        assert!(try_acquire("busy").is_some());
    }
}
