//! The storage objects of the cluster, updated one at a time.

use std::collections::{BTreeMap, BTreeSet};

use xebec_apimachinery::object::Object;
use xebec_model::{csi_driver, csi_node, csi_node_driver};

use super::claim_info::ClaimInfo;
use super::disk_room::DiskLedger;
use super::storage_class::{StorageCapacity, StorageClassInfo};
use super::volume_info::VolumeInfo;
use crate::{ClusterEvent, NamespacedName};

pub(super) const CLAIMS: &str = "persistentvolumeclaims";
pub(super) const VOLUMES: &str = "persistentvolumes";
const CLASSES: &str = "storage.k8s.io/storageclasses";
const DRIVERS: &str = "storage.k8s.io/csidrivers";
const CSI_NODES: &str = "storage.k8s.io/csinodes";
const CAPACITIES: &str = "storage.k8s.io/csistoragecapacities";

#[derive(Debug, Default)]
pub(crate) struct StorageInventory {
    pub(super) claims: BTreeMap<NamespacedName, ClaimInfo>,
    pub(super) volumes: BTreeMap<String, VolumeInfo>,
    pub(super) classes: BTreeMap<String, StorageClassInfo>,
    pub(super) drivers: BTreeMap<String, DriverInfo>,
    /// By node, the CSI drivers that it runs and how many volumes each can take.
    pub(super) node_drivers: BTreeMap<String, BTreeMap<String, Option<u64>>>,
    pub(super) capacities: BTreeMap<NamespacedName, StorageCapacity>,
    /// The names of the volumes in each group.
    groups: BTreeSet<(VolumeGroup, String)>,
    pub(super) disks: DiskLedger,
}

/// The settings of a CSIDriver that concern scheduling.
#[derive(Debug)]
pub(super) struct DriverInfo {
    pub(super) reports_capacity: bool,
    pub(super) must_be_installed: bool,
}

/// The volumes among which a claim looks for its own.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum VolumeGroup {
    /// Those without a `claimRef`, of one StorageClass.
    Unclaimed(String),
    /// Those whose `claimRef` has this name.
    Claimed(NamespacedName),
}

impl StorageInventory {
    pub(crate) const RESOURCES: [&str; 6] = [CLAIMS, VOLUMES, CLASSES, DRIVERS, CSI_NODES, CAPACITIES];

    /// Takes in a change, and returns whom it may help.
    pub(crate) fn apply(&mut self, resource: &str, object: &Object, deleted: bool) -> Vec<ClusterEvent> {
        let name = object.name().to_owned();
        let present = (!deleted).then_some(object);
        let key = NamespacedName::new(object.namespace(), &name);
        match resource {
            CLAIMS => return self.apply_claim(key, present.map(ClaimInfo::from_object)),
            VOLUMES => return self.apply_volume(name, present.map(VolumeInfo::from_object)),
            CLASSES => store(&mut self.classes, name, present.map(StorageClassInfo::from_object)),
            DRIVERS => store(&mut self.drivers, name, present.map(driver_info)),
            CSI_NODES => store(&mut self.node_drivers, name, present.map(volume_limits)),
            CAPACITIES => store(&mut self.capacities, key, present.map(StorageCapacity::from_object)),
            _ => return Vec::new(),
        }
        vec![ClusterEvent::Storage]
    }

    fn apply_claim(&mut self, key: NamespacedName, claim: Option<ClaimInfo>) -> Vec<ClusterEvent> {
        let old = self.claims.get(&key);
        let was_disk = old.is_some_and(|old| self.asks_for_disk(old));
        let frees_room = self.disks.replace_claim(old, claim.as_ref()) && was_disk;
        store(&mut self.claims, key.clone(), claim);
        let mut events = vec![ClusterEvent::VolumeClaim(key)];
        events.extend(frees_room.then_some(ClusterEvent::Storage));
        events
    }

    fn apply_volume(&mut self, name: String, volume: Option<VolumeInfo>) -> Vec<ClusterEvent> {
        let frees_room = self.disks.replace_volume(self.volumes.get(&name), volume.as_ref());
        let before = self.volumes.get(&name).map(group_of);
        let after = volume.as_ref().map(group_of);
        if let Some(group) = &before {
            self.groups.remove(&(group.clone(), name.clone()));
        }
        self.groups.extend(after.clone().map(|group| (group, name.clone())));
        store(&mut self.volumes, name, volume);
        let event = |group| match group {
            VolumeGroup::Unclaimed(_) => ClusterEvent::Storage,
            VolumeGroup::Claimed(claim) => ClusterEvent::VolumeClaim(claim),
        };
        let events = before.into_iter().chain(after).map(event);
        events.chain(frees_room.then_some(ClusterEvent::Storage)).collect()
    }

    /// Whether the class of a claim makes local disks.
    pub(super) fn asks_for_disk(&self, claim: &ClaimInfo) -> bool {
        self.classes.get(&claim.terms.class).is_some_and(StorageClassInfo::makes_local_disks)
    }

    pub(super) fn volumes_in(&self, group: VolumeGroup) -> impl Iterator<Item = &VolumeInfo> {
        let from = self.groups.range((group.clone(), String::new())..);
        from.take_while(move |(found, _)| *found == group).filter_map(|(_, name)| self.volumes.get(name))
    }

    /// The CSI driver that serves a claim, or the provisioner that will.
    pub(super) fn driver_of(&self, claim: &NamespacedName) -> Option<&str> {
        let claim = self.claims.get(claim)?;
        match self.volumes.get(&claim.volume_name) {
            Some(volume) => volume.csi_driver.as_deref(),
            None => self.classes.get(&claim.terms.class).map(|class| class.provisioner.as_str()),
        }
    }
}

fn store<K: Ord, V>(map: &mut BTreeMap<K, V>, key: K, value: Option<V>) {
    match value {
        Some(value) => map.insert(key, value),
        None => map.remove(&key),
    };
}

fn group_of(volume: &VolumeInfo) -> VolumeGroup {
    let unclaimed = || VolumeGroup::Unclaimed(volume.terms.class.clone());
    volume.claim.clone().map_or_else(unclaimed, VolumeGroup::Claimed)
}

fn driver_info(driver: &Object) -> DriverInfo {
    DriverInfo {
        reports_capacity: csi_driver::spec::STORAGE_CAPACITY.get(driver),
        must_be_installed: csi_driver::spec::PREVENT_POD_SCHEDULING_IF_MISSING.get(driver),
    }
}

fn volume_limits(csi_node: &Object) -> BTreeMap<String, Option<u64>> {
    let limit = |driver| {
        let count =
            csi_node_driver::allocatable::COUNT.find(driver).and_then(|count| u64::try_from(count).ok());
        Some((csi_node_driver::NAME.find(driver)?.to_owned(), count))
    };
    csi_node::spec::DRIVERS.get(csi_node).filter_map(limit).collect()
}
