//! Tells the cluster about this node's CSI drivers, and about the attached volumes that are in use.
//! It compares the Node with these facts on every change of either, and writes only what differs.

use std::sync::Arc;
use std::time::Duration;

use xebec_apimachinery::object::Object;
use xebec_client::{Cache, Patch};
use xebec_json::{Map, Value, json};
use xebec_model::{node, object};

use super::ExternalVolumes;
use super::csi::csi_node::{self, NODE_ID_ANNOTATION};
use super::csi::drivers::DriverTable;
use super::records::VolumeBackend;
use crate::pod::volumes::error::VolumeError;

const RETRY_INTERVAL: Duration = Duration::from_secs(2);

impl ExternalVolumes {
    /// Never returns.
    pub(crate) async fn report_to_node(self: Arc<Self>, own_node: Arc<Cache>) {
        let mut node_changes = own_node.changes();
        let mut drivers = self.csi.drivers.subscribe();
        let mut records = self.records.subscribe();
        let report = async {
            let mut written = None;
            loop {
                records.mark_unchanged();
                let table = drivers.borrow_and_update().clone();
                if let Some(node) = own_node.get("", &self.node_name)
                    && let Err(error) = self.report(&node, table, &mut written).await
                {
                    tracing::warn!(%error, "failed to report the node's storage; retrying");
                    tokio::time::sleep(RETRY_INTERVAL).await;
                    continue;
                }
                tokio::select! {
                    _ = node_changes.recv() => {}
                    _ = drivers.changed() => {}
                    _ = records.changed() => {}
                }
            }
        };
        Box::pin(futures::future::join(report, self.csi.follow_volume_limits())).await;
    }

    /// `written` has the Node's UID and the drivers that the CSINode was last written for.
    async fn report(
        &self,
        node: &Object,
        drivers: DriverTable,
        written: &mut Option<(String, DriverTable)>,
    ) -> Result<(), VolumeError> {
        self.report_volumes_in_use(node).await?;
        // The annotation is the sign that an earlier agent had drivers, so it changes after the CSINode.
        let has_csi_node =
            written.is_some() || !drivers.is_empty() || node.annotation(NODE_ID_ANNOTATION).is_some();
        let wanted = Some((node.uid().to_owned(), drivers.clone()));
        if has_csi_node && *written != wanted {
            csi_node::write(&self.client, node, &drivers).await?;
            *written = wanted;
        }
        let Some(patch) = metadata_patch(node, &drivers) else { return Ok(()) };
        self.client.patch(node::KIND, "", node.name(), &Patch::Merge(patch)).await?;
        Ok(())
    }

    async fn report_volumes_in_use(&self, node: &Object) -> Result<(), VolumeError> {
        let attached = self.records.list()?.into_iter().filter_map(|record| match record.backend {
            VolumeBackend::Csi(volume) if volume.is_attached => Some(volume.unique_name()),
            _ => None,
        });
        let mut in_use: Vec<String> = attached.collect();
        in_use.sort();
        in_use.dedup();
        if !node::status::VOLUMES_IN_USE.get(node).eq(&in_use) {
            let patch =
                Patch::Merge(json!({"status": {"volumesInUse": (!in_use.is_empty()).then_some(&in_use)}}));
            self.client.patch_subresource(node::KIND, "", node.name(), "status", &patch).await?;
        }
        self.csi.reported_in_use.send_replace(in_use);
        Ok(())
    }
}

/// The IDs of the node, and the topology labels that are missing. A label with another value stays,
/// because volumes and pods may depend on it.
fn metadata_patch(node: &Object, drivers: &DriverTable) -> Option<Value> {
    let node_ids = csi_node::node_ids(drivers);
    let topology = drivers.values().flat_map(|driver| &driver.topology);
    let missing = topology.filter(|(key, _)| !object::metadata::LABELS.get(node).contains_key(key));
    let labels: Map = missing.map(|(key, value)| (key.clone(), json!(value))).collect();
    let is_outdated = node.annotation(NODE_ID_ANNOTATION) != node_ids.as_deref() || !labels.is_empty();
    is_outdated
        .then(|| json!({"metadata": {"annotations": {NODE_ID_ANNOTATION: node_ids}, "labels": labels}}))
}
