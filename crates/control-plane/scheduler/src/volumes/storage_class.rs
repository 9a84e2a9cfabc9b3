//! Where the volumes of a StorageClass can be provisioned.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_apimachinery::selector::LabelSelector;
use xebec_model::csi_storage_capacity::{CAPACITY, MAXIMUM_VOLUME_SIZE, NODE_TOPOLOGY, STORAGE_CLASS_NAME};
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::storage::NO_PROVISIONER;
use xebec_model::{LabelSelectorSpec, VolumeBindingMode, storage_class};
use xebec_volume_records::local_disk::{LOCAL_DISK_PROVISIONER, makes_local_disks};
use xebec_volume_records::local_path::LOCAL_PATH_PROVISIONER;
use xebec_volume_records::replicated::REPLICATED_PROVISIONER;

use super::claim_info::ClaimInfo;
use crate::node_info::NodeInfo;

#[derive(Debug)]
pub(super) struct StorageClassInfo {
    pub(super) provisioner: String,
    /// Whether `volumeBindingMode` is `WaitForFirstConsumer`.
    pub(super) waits_for_pod: bool,
    allowed_topologies: NodeAffinity,
}

impl StorageClassInfo {
    pub(super) fn from_object(class: &Object) -> Self {
        Self {
            provisioner: storage_class::PROVISIONER.get(class).to_owned(),
            waits_for_pod: storage_class::VOLUME_BINDING_MODE
                .is(class, VolumeBindingMode::WaitForFirstConsumer),
            allowed_topologies: NodeAffinity::from_storage_class(class),
        }
    }

    pub(super) fn makes_local_disks(&self) -> bool {
        makes_local_disks(&self.provisioner)
    }

    pub(super) fn replicates(&self) -> bool {
        self.provisioner == REPLICATED_PROVISIONER
    }

    pub(super) fn provisions_on(&self, claim: &ClaimInfo, node: &NodeInfo) -> bool {
        let has_provisioner = match self.provisioner.as_str() {
            NO_PROVISIONER => false,
            // The path of a volume starts with the folder that the node's agent has reported.
            LOCAL_PATH_PROVISIONER => {
                node.has_local_path && claim.fits_on_one_node() && !claim.terms.is_block
            }
            LOCAL_DISK_PROVISIONER => claim.fits_on_one_node(),
            REPLICATED_PROVISIONER => {
                claim.fits_on_one_node() && !claim.terms.is_block && !claim.is_for_many_nodes()
            }
            _ => true,
        };
        has_provisioner && self.allowed_topologies.matches(&node.name, &node.labels)
    }
}

/// A CSIStorageCapacity: the largest volume that a driver can provision for some nodes.
#[derive(Debug)]
pub(super) struct StorageCapacity {
    pub(super) class: String,
    pub(super) max_bytes: i128,
    /// `None` matches no node.
    nodes: Option<LabelSelector>,
}

impl StorageCapacity {
    pub(super) fn from_object(capacity: &Object) -> Self {
        let size = MAXIMUM_VOLUME_SIZE.json(capacity).or(CAPACITY.json(capacity));
        Self {
            class: STORAGE_CLASS_NAME.get(capacity).to_owned(),
            max_bytes: size.and_then(Quantity::from_json).map_or(0, |size| size.value()),
            nodes: NODE_TOPOLOGY.find(capacity).map(LabelSelectorSpec::parse),
        }
    }

    pub(super) fn is_reachable_from(&self, node: &NodeInfo) -> bool {
        let labels = node.labels.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        self.nodes.as_ref().is_some_and(|selector| {
            // There is often one capacity for each node. This test rejects the others cheaply.
            selector.exact().all(|(key, value)| node.labels.get(key).is_some_and(|found| found == value))
                && selector.matches_labels(labels)
        })
    }
}
