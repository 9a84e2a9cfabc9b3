//! The ranges of the host's user and group ids that pods with a user namespace get. Pure.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use serde::{Deserialize, Serialize};

/// The ranges lie in the part that systemd leaves to containers, far above the usual ones of /etc/subuid.
const FIRST_HOST_ID: u32 = 1 << 30;
const MAX_RANGES: u32 = 8192;

/// The host's ids for the ids of one pod.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct IdRange {
    /// The host's id for the pod's root.
    pub(crate) first: u32,
}

impl IdRange {
    /// The number of ids in a pod.
    pub(crate) const LENGTH: u32 = 1 << 16;

    /// Picks a free range. The search starts at a place that depends on the pod, so that a range is rarely
    /// used again soon.
    pub(crate) fn pick(pod_uid: &str, taken: &BTreeSet<IdRange>) -> Option<IdRange> {
        let mut hasher = DefaultHasher::new();
        pod_uid.hash(&mut hasher);
        let start = hasher.finish() as u32 % MAX_RANGES;
        let slots = (start..MAX_RANGES).chain(0..start);
        slots
            .map(|slot| IdRange { first: FIRST_HOST_ID + slot * IdRange::LENGTH })
            .find(|it| !taken.contains(it))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_range_is_given_once() {
        let range = |slot| IdRange { first: FIRST_HOST_ID + slot * IdRange::LENGTH };
        let mut taken: BTreeSet<IdRange> = (1..MAX_RANGES - 1).map(range).collect();
        for _ in 0..2 {
            assert!(taken.insert(IdRange::pick("u1", &taken).expect("two are free")));
        }
        assert_eq!((taken.first(), taken.last()), (Some(&range(0)), Some(&range(MAX_RANGES - 1))));
        assert_eq!(IdRange::pick("u1", &taken), None);
    }
}
