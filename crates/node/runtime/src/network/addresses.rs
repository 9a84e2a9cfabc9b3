//! The assignment of addresses to pods, stored in a file. Sandboxes know their own address, so a
//! lost or damaged file is restored from them.
//!
//! Addresses are assigned in rotation, so that a released address is not reused soon. Connections
//! to stale endpoints then fail instead of reaching another pod.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use xebec_files::write_without_sync;

use super::pod_range::pod_addresses;
use crate::RuntimeError;

pub(super) struct PodAddresses {
    path: PathBuf,
    ranges: Vec<IpNet>,
    assigned: AssignedAddresses,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct AssignedAddresses {
    /// The address of each pod, by its uid.
    pods: BTreeMap<String, IpAddr>,
    /// The most recently assigned address.
    last: Option<IpAddr>,
}

impl PodAddresses {
    /// Reads the stored assignments. [`Self::adopt`] must be called before the first allocation.
    pub(super) fn open(path: &Path) -> PodAddresses {
        let read = fs::read(path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
        let assigned = read.unwrap_or_else(|error| {
            if error.kind() != io::ErrorKind::NotFound {
                tracing::warn!(path = %path.display(), %error, "cannot read the pod addresses; restoring them from the sandboxes");
            }
            AssignedAddresses::default()
        });
        PodAddresses { path: path.to_owned(), ranges: Vec::new(), assigned }
    }

    pub(super) fn set_ranges(&mut self, ranges: Vec<IpNet>) {
        self.ranges = ranges;
    }

    /// The address of each pod, by its uid.
    pub(super) fn assigned(&self) -> BTreeMap<String, IpAddr> {
        self.assigned.pods.clone()
    }

    pub(super) fn allocate(&mut self, pod_uid: &str) -> Result<IpAddr, RuntimeError> {
        if self.ranges.is_empty() {
            return Err(RuntimeError::Network("this node has no pod range yet".into()));
        }
        if let Some(ip) = self.assigned.pods.get(pod_uid)
            && self.ranges.iter().any(|range| range.contains(ip))
        {
            return Ok(*ip);
        }
        let used: BTreeSet<IpAddr> = self.assigned.pods.values().copied().collect();
        let all = || self.ranges.iter().flat_map(|range| pod_addresses(*range));
        let last = self.assigned.last;
        let after =
            all().skip_while(|ip| last.is_some_and(|last| *ip != last)).skip(usize::from(last.is_some()));
        let free = after.chain(all()).find(|ip| !used.contains(ip));
        let ip = free.ok_or_else(|| RuntimeError::Network("no free pod address on this node".into()))?;
        self.assigned.pods.insert(pod_uid.to_owned(), ip);
        self.assigned.last = Some(ip);
        self.save()?;
        Ok(ip)
    }

    pub(super) fn release(&mut self, pod_uid: &str) -> Result<(), RuntimeError> {
        match self.assigned.pods.remove(pod_uid) {
            Some(_) => self.save(),
            None => Ok(()),
        }
    }

    /// Replaces the assignments with those of the existing sandboxes.
    pub(super) fn adopt(&mut self, sandboxes: &BTreeMap<String, Option<IpAddr>>) -> Result<(), RuntimeError> {
        let before = self.assigned.clone();
        self.assigned.pods.retain(|uid, _| sandboxes.contains_key(uid));
        let held = sandboxes.iter().filter_map(|(uid, ip)| Some((uid.clone(), (*ip)?)));
        self.assigned.pods.extend(held);
        self.assigned.last = self.assigned.last.or_else(|| self.assigned.pods.values().max().copied());
        if self.assigned == before { Ok(()) } else { self.save() }
    }

    fn save(&self) -> Result<(), RuntimeError> {
        let bytes = serde_json::to_vec(&self.assigned).expect("the keys are strings");
        write_without_sync(&self.path, &bytes)
            .map_err(|error| RuntimeError::io_at("writing", &self.path, error))
    }
}

#[cfg(test)]
mod tests {
    use xebec_apimachinery::ip::octets;

    use super::*;

    fn open(dir: &Path, range: &str) -> PodAddresses {
        let mut addresses = PodAddresses::open(&dir.join("addresses.json"));
        addresses.set_ranges(vec![range.parse().expect("a range")]);
        addresses
    }

    #[test]
    fn addresses_rotate_and_survive_a_restart() {
        let dir = tempfile::tempdir().expect("tempdir");
        let mut addresses = open(dir.path(), "10.42.1.0/29");
        let mut allocate = |uid: &str| addresses.allocate(uid).map(|ip| octets(ip)[3]);
        assert_eq!(allocate("a").expect("free"), 2);
        assert_eq!(allocate("b").expect("free"), 3);
        assert_eq!(allocate("a").expect("the pod keeps its address"), 2);
        addresses.release("a").expect("releases");
        let mut addresses = open(dir.path(), "10.42.1.0/29");
        let mut allocate = |uid: &str| addresses.allocate(uid).map(|ip| octets(ip)[3]);
        assert_eq!(allocate("b").expect("the pod keeps its address"), 3);
        assert_eq!(
            [allocate("c"), allocate("d"), allocate("e"), allocate("f")].map(|ip| ip.expect("free")),
            [4, 5, 6, 2]
        );
        assert_eq!(
            allocate("g").expect_err("full").to_string(),
            "pod network: no free pod address on this node"
        );
        addresses.adopt(&BTreeMap::from([("b".into(), None)])).expect("saves");
        assert_eq!(octets(addresses.allocate("g").expect("free again"))[3], 4);
    }

    #[test]
    fn damaged_file_is_restored_from_sandboxes() {
        let dir = tempfile::tempdir().expect("tempdir");
        let path = dir.path().join("addresses.json");
        let ip: IpAddr = "10.42.1.2".parse().expect("an address");
        for damaged in ["", "{\"pods\":{\"a\":", "[]"] {
            fs::write(&path, damaged).expect("writes");
            let mut addresses = open(dir.path(), "10.42.1.0/29");
            let running = [("a".into(), Some(ip)), ("host".into(), None)];
            addresses.adopt(&BTreeMap::from(running)).expect("saves");
            let mut again = open(dir.path(), "10.42.1.0/29");
            assert_eq!(again.allocate("a").expect("the pod keeps its address"), ip);
            assert_eq!(octets(again.allocate("b").expect("free"))[3], 3);
        }
    }
}
