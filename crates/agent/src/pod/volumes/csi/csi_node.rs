//! Writes the node's CSINode, from which the scheduler and the sidecars of drivers learn which drivers run here.
//! A node that never had a driver has none.

use serde_json::{Map, Value, json};
use xebec_api::object::{Object, list};
use xebec_client::{ApiError, Client};

use super::drivers::{DriverTable, RegisteredDriver};

/// The annotation of a Node with its ID for each driver. Older attachers read it.
pub(crate) const NODE_ID_ANNOTATION: &str = "csi.volume.kubernetes.io/nodeid";

const CSI_NODES: (&str, &str) = ("storage.k8s.io", "csinodes");

/// The value of [`NODE_ID_ANNOTATION`], if there are drivers.
pub(crate) fn node_ids(drivers: &DriverTable) -> Option<String> {
    let ids: Map<_, _> = drivers.iter().map(|(name, driver)| (name.clone(), json!(driver.node_id))).collect();
    (!ids.is_empty()).then(|| Value::Object(ids).to_string())
}

/// Makes the CSINode list exactly these drivers.
pub(crate) async fn write(client: &Client, node: &Object, drivers: &DriverTable) -> Result<(), String> {
    let entries: Vec<Value> = drivers.iter().map(|(name, driver)| entry(name, driver)).collect();
    write_entries(client, node, entries).await.map_err(|error| format!("CSINode: {}", error.message))
}

async fn write_entries(client: &Client, node: &Object, entries: Vec<Value>) -> Result<(), ApiError> {
    let Some(mut stored) = client.find(CSI_NODES, "", node.name()).await? else {
        let mut new = Object::default();
        new.set(&["apiVersion"], "storage.k8s.io/v1");
        new.set(&["kind"], "CSINode");
        new.set(&["metadata", "name"], node.name());
        return client.create(CSI_NODES, &with_entries(new, node, entries)).await.map(drop);
    };
    // Apart from its limit, the entry of a driver is immutable. But it can be removed and added.
    let is_changed = |old: &Value| {
        let differs =
            |new: &Value| new["nodeID"] != old["nodeID"] || new["topologyKeys"] != old["topologyKeys"];
        entries.iter().any(|new| new["name"] == old["name"] && differs(new))
    };
    if list(&stored, &["spec", "drivers"]).any(is_changed) {
        let kept = list(&stored, &["spec", "drivers"]).filter(|old| !is_changed(old)).cloned().collect();
        stored = client.update(CSI_NODES, &with_entries(stored, node, kept)).await?;
    }
    client.update(CSI_NODES, &with_entries(stored, node, entries)).await.map(drop)
}

fn with_entries(mut csi_node: Object, node: &Object, entries: Vec<Value>) -> Object {
    let owner = json!({"apiVersion": "v1", "kind": "Node", "name": node.name(), "uid": node.uid()});
    csi_node.set(&["metadata", "ownerReferences"], vec![owner]);
    csi_node.set(&["spec", "drivers"], entries);
    csi_node
}

fn entry(name: &str, driver: &RegisteredDriver) -> Value {
    let mut entry = json!({"name": name, "nodeID": driver.node_id});
    if !driver.topology.is_empty() {
        entry["topologyKeys"] = driver.topology.keys().cloned().collect();
    }
    if driver.max_volumes > 0 {
        entry["allocatable"] = json!({"count": driver.max_volumes.min(i32::MAX.into())});
    }
    entry
}
