//! Refuses writes that grow the state, before the masters run out of disk or memory.
//!
//! Beyond the limit, objects can still be deleted, and changed by a little. That is what it takes to scale a
//! workload down, or to end a namespace. Once the room is exhausted, only deletions and heartbeats may still grow.
//! The system pods have [room of their own](system_room).

mod system_room;

use std::collections::HashMap;
use std::fmt;

use indicatif::HumanBytes;
use xebec_state::{Key, Operation, State, Transaction};

use crate::proto::v1::HealthReport;

/// The free space that a disk keeps, in addition to room for a second copy of the state.
const MIN_FREE_BYTES: u64 = 64 << 20;
/// With less free space a master lives on what it has reserved.
const EXHAUSTED_FREE_BYTES: u64 = 16 << 20;
/// For each byte of an object: the most that it takes in sled's file, and what a new file needs for it.
const STORED_FACTOR: u64 = 3;
const COPY_FACTOR: u64 = 2;
/// The most that a small change adds to an object, in bytes.
const SMALL_CHANGE_BYTES: u64 = 4 << 10;
/// How many kinds and namespaces a refusal names.
const NAMED_USERS: usize = 3;

/// How large the objects may get, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct GrowthLimit {
    pub(crate) bytes: u64,
    /// The size from which small changes are refused too.
    exhausted_bytes: u64,
    cause: LimitCause,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum LimitCause {
    Quota,
    Disk { master: String, free_bytes: u64 },
}

/// The size of the objects at which a master's disk is short of room.
pub(super) fn disk_limit(report: &HealthReport) -> u64 {
    let without_objects = report.free_bytes.saturating_add(STORED_FACTOR * report.object_bytes);
    without_objects.saturating_sub(MIN_FREE_BYTES) / (STORED_FACTOR + COPY_FACTOR)
}

impl GrowthLimit {
    /// The limit of a cluster, from the reports of the voters that answer, among them this master's. A majority of
    /// the disks must have room, so that one full disk stops nobody.
    pub(super) fn from_reports(mut reports: Vec<&HealthReport>, voters: usize) -> Self {
        let quota = reports.iter().map(|report| report.quota_bytes).min().unwrap_or(u64::MAX);
        let by_quota = Self {
            bytes: quota,
            exhausted_bytes: quota.saturating_add(quota / 10),
            cause: LimitCause::Quota,
        };
        reports.sort_by_key(|report| std::cmp::Reverse(disk_limit(report)));
        let Some(disk) = reports.get(voters / 2).or(reports.last()).filter(|disk| disk_limit(disk) < quota)
        else {
            return by_quota;
        };
        Self {
            bytes: disk_limit(disk),
            exhausted_bytes: if disk.free_bytes < EXHAUSTED_FREE_BYTES {
                0
            } else {
                by_quota.exhausted_bytes
            },
            cause: LimitCause::Disk { master: disk.name.clone(), free_bytes: disk.free_bytes },
        }
    }

    /// Whether a transaction may be proposed.
    pub(super) fn admits(&self, state: &State, transaction: &Transaction) -> bool {
        let puts = || {
            transaction.operations.iter().filter_map(|operation| match operation {
                Operation::Put(key, value) => Some((key, value)),
                Operation::Delete(_) => None,
            })
        };
        if state.object_bytes() + puts().map(|(key, value)| State::size_of(key, value)).sum::<u64>()
            <= self.bytes
        {
            return true;
        }
        puts().all(|(key, value)| {
            let old = state.get(key).map(|old| &*old.value);
            let growth =
                State::size_of(key, value).saturating_sub(old.map_or(0, |old| State::size_of(key, old)));
            let has_room = state.object_bytes() < self.exhausted_bytes;
            let is_change_allowed =
                |old| has_room || is_heartbeat(key) || (is_being_deleted(value) && !is_being_deleted(old));
            growth == 0
                || key.is_internal()
                || (growth <= SMALL_CHANGE_BYTES && old.is_some_and(is_change_allowed))
                || system_room::fits(state, key, growth)
        })
    }

    /// Says why growth is refused and what helps. Reads the size of every object.
    pub(super) fn explain(&self, state: &State) -> String {
        let mut kinds = HashMap::new();
        let mut namespaces = HashMap::new();
        for (key, entry) in state.objects() {
            let bytes = State::size_of(&key, &entry.value);
            *kinds.entry(key.resource).or_default() += bytes;
            *namespaces.entry(key.namespace).or_default() += bytes;
        }
        namespaces.remove("");
        let size = HumanBytes(state.object_bytes());
        let (cause, cure) = match &self.cause {
            LimitCause::Quota => {
                (format!("its quota is {}", HumanBytes(self.bytes)), "raise cluster.store_quota".to_owned())
            }
            LimitCause::Disk { master, free_bytes } => (
                format!("master {master} has only {} of free disk", HumanBytes(*free_bytes)),
                "free up disk space".to_owned(),
            ),
        };
        format!(
            "the cluster's store is full: it has {size} of objects, and {cause}: delete objects or {cure}; \
             the largest kinds are {}; the largest namespaces are {}",
            largest(kinds),
            largest(namespaces)
        )
    }
}

fn is_heartbeat(key: &Key) -> bool {
    matches!(&*key.resource, "nodes" | "coordination.k8s.io/leases")
}

fn is_being_deleted(object: &[u8]) -> bool {
    xebec_state::json_scan::find(object, ["metadata", "deletionTimestamp"]).is_some()
}

fn largest<K: Ord + fmt::Display>(sizes: HashMap<K, u64>) -> String {
    let mut sizes: Vec<_> = sizes.into_iter().map(|(name, bytes)| (std::cmp::Reverse(bytes), name)).collect();
    sizes.sort();
    let named =
        sizes.iter().take(NAMED_USERS).map(|(bytes, name)| format!("{name} ({})", HumanBytes(bytes.0)));
    named.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    fn report(name: &str, free_bytes: u64, quota_bytes: u64) -> HealthReport {
        HealthReport { name: name.to_owned(), free_bytes, quota_bytes, ..HealthReport::default() }
    }

    fn put(resource: &str, name: &str, metadata: &str, bytes: usize) -> Transaction {
        let value = format!(r#"{{"data":"{}","metadata":{{{metadata}}}}}"#, "x".repeat(bytes));
        Transaction {
            operations: vec![Operation::Put(Key::new(resource, name, name), value.into())],
            ..Transaction::default()
        }
    }

    fn state() -> State {
        let mut state = State::default();
        for (resource, name, bytes) in
            [("secrets", "shop", 3 << 20), ("pods", "web", 9_000), ("nodes", "", 100)]
        {
            state.apply(&put(resource, name, "", bytes), 1);
        }
        state
    }

    #[test]
    fn a_majority_of_the_disks_sets_the_limit() {
        let [full, small, large] =
            [("m1", 0), ("m2", 564), ("m3", 9_000)].map(|(name, free)| report(name, free * MIB, 1 << 30));
        let limit = |reports: &[&HealthReport]| GrowthLimit::from_reports(reports.to_vec(), 3).bytes / MIB;
        assert_eq!(limit(&[&full, &small, &large]), 100);
        assert_eq!(limit(&[&full, &large]), 0, "the third is silent");
        assert_eq!(limit(&[&full, &large, &large]), 1024);
    }

    #[test]
    fn full_store_admits_what_ends_the_shortage() {
        let state = state();
        let deleted = r#""deletionTimestamp":"now""#;
        let limits = [report("m1", 9_000 * MIB, 3 * MIB), report("m1", 0, u64::MAX)]
            .map(|only| GrowthLimit::from_reports(vec![&only], 1));
        for (case, transaction, expected) in [
            ("a new object", put("pods", "new", "", 1), [false, false]),
            ("a large change", put("pods", "web", "", 20_000), [false, false]),
            ("a small change", put("pods", "web", "", 9_100), [true, false]),
            ("the same size", put("pods", "web", "", 9_000), [true, true]),
            ("a graceful deletion", put("pods", "web", deleted, 9_000), [true, true]),
            ("a heartbeat", put("nodes", "", "", 200), [true, true]),
            ("a join token", put("xebec/tokens", "", "", 200), [true, true]),
        ] {
            assert_eq!(limits.each_ref().map(|limit| limit.admits(&state, &transaction)), expected, "{case}");
        }
        expect_test::expect![[r#"
            the cluster's store is full: it has 3.01 MiB of objects, and its quota is 3.00 MiB: delete objects or raise cluster.store_quota; the largest kinds are secrets (3.00 MiB), pods (8.89 KiB), nodes (194 B); the largest namespaces are shop (3.00 MiB), web (8.89 KiB)
            the cluster's store is full: it has 3.01 MiB of objects, and master m1 has only 0 B of free disk: delete objects or free up disk space; the largest kinds are secrets (3.00 MiB), pods (8.89 KiB), nodes (194 B); the largest namespaces are shop (3.00 MiB), web (8.89 KiB)"#]]
        .assert_eq(&limits.map(|limit| limit.explain(&state)).join("\n"));
    }

    #[test]
    fn full_store_has_bounded_room_for_system_pods() {
        let mut state = state();
        let limit = GrowthLimit::from_reports(vec![&report("m1", 0, MIB)], 1);
        let create = |resource: &str, namespace: &str, name: &str| Transaction {
            operations: vec![Operation::Put(Key::new(resource, namespace, name), "x".repeat(100_000).into())],
            ..Transaction::default()
        };
        for (resource, namespace, name, expected) in [
            ("pods", "kube-system", "kube-proxy-x7k2p", true),
            ("apps/replicasets", "kube-system", "ingress-5d9c", true),
            ("discovery.k8s.io/endpointslices", "kube-system", "kube-dns-b4", true),
            ("configmaps", "kube-system", "masters", true),
            ("endpoints", "default", "kubernetes", true),
            ("events", "kube-system", "kube-proxy-x7k2p.1", false),
            ("pods", "kube-system", "metrics-server", false),
            ("pods", "shop", "kube-proxy-x7k2p", false),
            ("pods", "default", "kubernetes", false),
        ] {
            assert_eq!(
                limit.admits(&state, &create(resource, namespace, name)),
                expected,
                "{resource} {name}"
            );
        }
        let pods = (0..100).map(|number| create("pods", "kube-system", &format!("ingress-{number}")));
        let admitted = pods.map_while(|pod| limit.admits(&state, &pod).then(|| state.apply(&pod, 1)));
        assert_eq!(admitted.count(), 11);
    }
}
