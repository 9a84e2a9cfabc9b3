//! Limits the parallel pulls of a node, since each pull takes memory and threads. Each namespace has a share, so that
//! one with a slow registry does not hold up the others.

use xebec_shares::{SharedLimit, TenantShare};

const MAX_PULLS: usize = 16;

pub(crate) fn pull_slots() -> SharedLimit {
    SharedLimit::new("image pulls of this node", MAX_PULLS, TenantShare::Quarter)
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn namespace_waits_only_for_its_own_pulls() {
        let slots = pull_slots();
        let try_acquire = |namespace| slots.take(namespace, 1).now_or_never();
        let mut running: Vec<_> = (0..100).filter_map(|_| try_acquire("busy")).collect();
        assert_eq!(running.len(), 4);
        assert!(try_acquire("other").is_some());
        running.pop();
        assert!(try_acquire("busy").is_some());
    }
}
