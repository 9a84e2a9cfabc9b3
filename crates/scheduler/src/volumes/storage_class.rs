//! Where the volumes of a StorageClass can be provisioned.

use serde_json::{Value, json};
use xebec_api::object::{Object, list};
use xebec_api::quantity::Quantity;
use xebec_api::selector::LabelSelector;
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::untyped::storage::{LOCAL_PATH_PROVISIONER, NO_PROVISIONER};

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
        let terms: Vec<Value> = list(class, &["allowedTopologies"]).map(node_selector_term).collect();
        let selector = (!terms.is_empty()).then(|| json!({"nodeSelectorTerms": terms}));
        Self {
            provisioner: class.text(&["provisioner"]).to_owned(),
            waits_for_pod: class.text(&["volumeBindingMode"]) == "WaitForFirstConsumer",
            allowed_topologies: selector.as_ref().map(NodeAffinity::from_untyped).unwrap_or_default(),
        }
    }

    pub(super) fn provisions_on(&self, claim: &ClaimInfo, node: &NodeInfo) -> bool {
        let has_provisioner = match self.provisioner.as_str() {
            NO_PROVISIONER => false,
            // Agents of earlier releases have no folder for volumes.
            LOCAL_PATH_PROVISIONER => node.has_local_path && claim.fits_in_folder(),
            _ => true,
        };
        has_provisioner && self.allowed_topologies.matches(&node.name, &node.labels)
    }
}

fn node_selector_term(topology: &Value) -> Value {
    let labels = topology["matchLabelExpressions"].as_array().into_iter().flatten();
    let expressions = labels.map(|it| json!({"key": it["key"], "operator": "In", "values": it["values"]}));
    json!({"matchExpressions": expressions.collect::<Vec<_>>()})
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
        let size = capacity.get(&["maximumVolumeSize"]).or(capacity.get(&["capacity"]));
        Self {
            class: capacity.text(&["storageClassName"]).to_owned(),
            max_bytes: size.and_then(Quantity::from_json).map_or(0, |size| size.value()),
            nodes: capacity.get(&["nodeTopology"]).map(LabelSelector::from_object),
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
