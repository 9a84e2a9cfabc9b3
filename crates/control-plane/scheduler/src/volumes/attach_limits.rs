//! A node takes only as many volumes of a CSI driver as its CSINode says. Pods that share a claim count once.

use std::collections::BTreeSet;

use super::{StorageInventory, VolumeConflict};
use crate::node_info::NodeInfo;
use crate::{NamespacedName, PodInfo};

pub(super) fn check(
    pod: &PodInfo,
    node: &NodeInfo,
    storage: &StorageInventory,
) -> Result<(), VolumeConflict> {
    for claim in &pod.volume_claims {
        let Some(driver) = storage.driver_of(&claim.key) else { continue };
        match storage.node_drivers.get(&node.name).and_then(|drivers| drivers.get(driver)) {
            Some(Some(limit)) if exceeds(*limit, driver, pod, node, storage) => {
                return Err(VolumeConflict::TooManyVolumes(driver.to_owned()));
            }
            None if storage.drivers.get(driver).is_some_and(|driver| driver.must_be_installed) => {
                return Err(VolumeConflict::DriverMissing(driver.to_owned()));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Whether the pod adds volumes of a driver to the node, beyond the limit.
fn exceeds(limit: u64, driver: &str, pod: &PodInfo, node: &NodeInfo, storage: &StorageInventory) -> bool {
    let is_served = |claim: &&NamespacedName| storage.driver_of(claim) == Some(driver);
    let present = node.pods.iter().flat_map(|other| &other.volume_claims);
    let mut claims: BTreeSet<_> = present.map(|claim| &claim.key).filter(is_served).collect();
    let before = claims.len();
    claims.extend(pod.volume_claims.iter().map(|claim| &claim.key).filter(is_served));
    claims.len() > before && claims.len() as u64 > limit
}
