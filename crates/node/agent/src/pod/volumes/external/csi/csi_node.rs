//! Writes the node's CSINode, from which the scheduler and the sidecars of drivers learn which drivers run here.
//! A node that never had a driver has none.

use xebec_apimachinery::object::Object;
use xebec_client::{ApiError, Client};
use xebec_json::{Map, Value, json};
use xebec_model::csi_node::{KIND as CSI_NODES, spec};
use xebec_model::csi_node_driver::{NAME, NODE_ID, TOPOLOGY_KEYS, allocatable};
use xebec_model::{CsiNodeDriver, object};

use super::drivers::{DriverTable, RegisteredDriver};
use crate::pod::volumes::error::VolumeError;

/// The annotation of a Node with its ID for each driver. Older attachers read it.
pub(crate) const NODE_ID_ANNOTATION: &str = "csi.volume.kubernetes.io/nodeid";

/// The value of [`NODE_ID_ANNOTATION`], if there are drivers.
pub(crate) fn node_ids(drivers: &DriverTable) -> Option<String> {
    let ids: Map = drivers.iter().map(|(name, driver)| (name.clone(), json!(driver.node_id))).collect();
    (!ids.is_empty()).then(|| Value::Object(ids).to_string())
}

/// Makes the CSINode list exactly these drivers.
pub(crate) async fn write(client: &Client, node: &Object, drivers: &DriverTable) -> Result<(), VolumeError> {
    let entries: Vec<CsiNodeDriver> = drivers.iter().map(|(name, driver)| entry(name, driver)).collect();
    write_entries(client, node, entries)
        .await
        .map_err(|source| VolumeError::Request { subject: "CSINode".to_owned(), source })
}

async fn write_entries(client: &Client, node: &Object, entries: Vec<CsiNodeDriver>) -> Result<(), ApiError> {
    let Some(mut stored) = client.find(CSI_NODES, "", node.name()).await? else {
        let new = Object::from_typed(&json!({
            "apiVersion": "storage.k8s.io/v1", "kind": "CSINode", "metadata": {"name": node.name()},
        }));
        return client.create(CSI_NODES, &with_entries(new, node, entries)).await.map(drop);
    };
    // Apart from its limit, the entry of a driver is immutable. But it can be removed and added.
    let is_changed = |old: &CsiNodeDriver| {
        let differs =
            |new| NODE_ID.get(new) != NODE_ID.get(old) || TOPOLOGY_KEYS.json(new) != TOPOLOGY_KEYS.json(old);
        entries.iter().any(|new| NAME.get(new) == NAME.get(old) && differs(new))
    };
    if spec::DRIVERS.get(&stored).any(is_changed) {
        let kept = spec::DRIVERS.get(&stored).filter(|old| !is_changed(old)).cloned().collect();
        stored = client.update(CSI_NODES, &with_entries(stored, node, kept)).await?;
    }
    client.update(CSI_NODES, &with_entries(stored, node, entries)).await.map(drop)
}

fn with_entries(mut csi_node: Object, node: &Object, entries: Vec<CsiNodeDriver>) -> Object {
    let owner = json!({"apiVersion": "v1", "kind": "Node", "name": node.name(), "uid": node.uid()});
    object::metadata::OWNER_REFERENCES.set(&mut csi_node, [owner]);
    spec::DRIVERS.set(&mut csi_node, entries);
    csi_node
}

fn entry(name: &str, driver: &RegisteredDriver) -> CsiNodeDriver {
    let mut entry = json!({"name": name, "nodeID": driver.node_id}).into();
    TOPOLOGY_KEYS.set_or_omit(&mut entry, Vec::from_iter(driver.topology.keys()));
    allocatable::COUNT.set_or_omit(&mut entry, driver.max_volumes.clamp(0, i32::MAX.into()));
    entry
}
