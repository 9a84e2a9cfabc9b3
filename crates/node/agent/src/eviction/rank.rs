//! Ranks pods for eviction in the order of the kubelet. Pure.

use std::cmp::Reverse;

use xebec_apimachinery::quantity::Quantity;

use crate::config::eviction_signal::StarvedResource;

/// A pod and its usage of the starved resource.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct EvictionCandidate {
    pub(crate) uid: String,
    /// The name in logs.
    pub(crate) name: String,
    pub(crate) priority: i64,
    /// Critical pods are never evicted.
    pub(crate) is_critical: bool,
    /// The pod's `terminationGracePeriodSeconds`, if it has them.
    pub(crate) grace_seconds: Option<i64>,
    /// The amount that the pod requests.
    pub(crate) request: i128,
    /// The amount that the pod uses; `None` if it is unknown.
    pub(crate) usage: Option<i128>,
    /// The containers that exceed their requests.
    pub(crate) excess_usage: Vec<ExcessUsage>,
}

/// A container that uses more than it requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ExcessUsage {
    pub(crate) name: String,
    pub(crate) usage: Quantity,
    pub(crate) request: Quantity,
}

impl EvictionCandidate {
    /// The usage above the request; negative below it.
    fn excess(&self) -> i128 {
        self.usage.unwrap_or_default() - self.request
    }
}

/// Sorts the candidates, the first one to evict first: unknown usage, then usage above the request, then low
/// priority, then the largest excess. Process IDs have no requests, so priority comes first.
pub(crate) fn rank(resource: StarvedResource, candidates: &mut [EvictionCandidate]) {
    candidates.sort_by(|one, other| one.uid.cmp(&other.uid));
    match resource {
        StarvedResource::Pids => {
            candidates.sort_by_key(|pod| (pod.priority, pod.usage.is_some(), Reverse(pod.usage)));
        }
        StarvedResource::Memory | StarvedResource::EphemeralStorage | StarvedResource::Inodes => candidates
            .sort_by_key(|pod| {
                let is_within_request = pod.usage.is_some() && pod.excess() <= 0;
                (pod.usage.is_some(), is_within_request, pod.priority, Reverse(pod.excess()))
            }),
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    fn candidate(uid: &str, priority: i64, request: i128, usage: Option<i128>) -> EvictionCandidate {
        EvictionCandidate { uid: uid.to_owned(), priority, request, usage, ..EvictionCandidate::default() }
    }

    fn ranked(resource: StarvedResource, mut candidates: Vec<EvictionCandidate>) -> String {
        rank(resource, &mut candidates);
        let line = |pod: &EvictionCandidate| {
            let EvictionCandidate { uid, priority, request, usage, .. } = pod;
            format!("{uid}: priority {priority}, uses {usage:?} of {request}\n")
        };
        candidates.iter().map(line).collect()
    }

    fn sample_candidates() -> Vec<EvictionCandidate> {
        vec![
            candidate("at-request", 0, 100, Some(100)),
            candidate("below-request", 0, 900, Some(300)),
            candidate("important", 9, 0, Some(800)),
            candidate("greedy", 0, 100, Some(400)),
            candidate("greedier", 0, 10, Some(390)),
            candidate("best-effort", 0, 0, Some(1)),
            candidate("as-greedy", 0, 200, Some(500)),
            candidate("negative-priority", -1, 100, Some(101)),
            candidate("unknown", 7, 1000, None),
        ]
    }

    #[test]
    fn rank_is_by_excess_over_request_then_priority_then_usage() {
        let expected = expect![[r#"
            unknown: priority 7, uses None of 1000
            negative-priority: priority -1, uses Some(101) of 100
            greedier: priority 0, uses Some(390) of 10
            as-greedy: priority 0, uses Some(500) of 200
            greedy: priority 0, uses Some(400) of 100
            best-effort: priority 0, uses Some(1) of 0
            important: priority 9, uses Some(800) of 0
            at-request: priority 0, uses Some(100) of 100
            below-request: priority 0, uses Some(300) of 900
        "#]];
        for resource in [StarvedResource::Memory, StarvedResource::EphemeralStorage, StarvedResource::Inodes]
        {
            expected.assert_eq(&ranked(resource, sample_candidates()));
            expected.assert_eq(&ranked(resource, sample_candidates().into_iter().rev().collect()));
        }
    }

    #[test]
    fn rank_for_process_ids_is_by_priority_then_usage() {
        expect![[r#"
            negative-priority: priority -1, uses Some(101) of 100
            as-greedy: priority 0, uses Some(500) of 200
            greedy: priority 0, uses Some(400) of 100
            greedier: priority 0, uses Some(390) of 10
            below-request: priority 0, uses Some(300) of 900
            at-request: priority 0, uses Some(100) of 100
            best-effort: priority 0, uses Some(1) of 0
            unknown: priority 7, uses None of 1000
            important: priority 9, uses Some(800) of 0
        "#]]
        .assert_eq(&ranked(StarvedResource::Pids, sample_candidates()));
    }
}
