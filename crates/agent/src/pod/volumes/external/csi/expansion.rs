//! The node's step in the expansion of a claim: after the driver's resizer has grown the volume, the driver grows
//! the file system, and the claim gets its new capacity.

use serde_json::{Value, json};
use xebec_api::object::Object;
use xebec_api::quantity::Quantity;
use xebec_client::Patch;
use xebec_model::persistent_volume_claim::{self, status};
use xebec_model::{Condition, condition, persistent_volume};

use super::CsiVolumes;
use super::driver_client::DriverCapability;
use super::publication::CsiPublication;
use crate::plugins::proto::csi::{CapacityRange, NodeExpandVolumeRequest};
use crate::pod::volumes::error::VolumeError;

const PENDING: &str = "FileSystemResizePending";
const FAILED: &str = "NodeResizeError";
/// The conditions that end with the expansion.
const RESIZE_CONDITIONS: [&str; 4] = ["Resizing", "ControllerResizeError", PENDING, FAILED];

impl CsiVolumes {
    pub(super) async fn expand_if_pending(
        &self,
        publication: &CsiPublication<'_>,
    ) -> Result<(), VolumeError> {
        let request = publication.request;
        let can_expand = publication.capabilities.contains(&DriverCapability::ExpandVolume);
        let Some(claim) = request.claim.as_ref().filter(|claim| can_expand && is_pending(claim)) else {
            return Ok(());
        };
        let size = persistent_volume::spec::CAPACITY.get(&request.volume).text("storage");
        let outcome = self.expand(publication, size).await;
        // The patch names the version, so that it cannot overwrite the status of a later expansion.
        let metadata = json!({"resourceVersion": claim.resource_version()});
        let patch =
            Patch::Merge(json!({"metadata": metadata, "status": status_after(claim, size, &outcome)}));
        let claims = persistent_volume_claim::KIND;
        let patched =
            self.client.patch_subresource(claims, claim.namespace(), claim.name(), "status", &patch).await;
        outcome.and(patched.map(drop).map_err(VolumeError::Api))
    }

    async fn expand(&self, publication: &CsiPublication<'_>, size: &str) -> Result<(), VolumeError> {
        let bytes = Quantity::parse(size)?.value();
        let request = NodeExpandVolumeRequest {
            volume_id: publication.volume.handle.clone(),
            volume_path: self.kubelet_dir.to_plugin(&publication.target),
            capacity_range: Some(CapacityRange { required_bytes: i64::try_from(bytes).unwrap_or(i64::MAX) }),
            staging_target_path: self.staging_path(&publication.volume),
            volume_capability: Some(publication.capability()),
            secrets: self
                .secrets(publication.request, persistent_volume::spec::csi::NODE_EXPAND_SECRET_REF)
                .await?,
        };
        Ok(publication.driver.expand(request).await?)
    }
}

fn is_pending(claim: &Object) -> bool {
    let state = status::ALLOCATED_RESOURCE_STATUSES.get(claim).text("storage");
    matches!(state, "NodeResizePending" | "NodeResizeInProgress") || condition::find(claim, PENDING).is_some()
}

/// A merge patch of the claim's status.
fn status_after(claim: &Object, size: &str, outcome: &Result<(), VolumeError>) -> Value {
    let without = |kinds: &[&str]| -> Vec<Condition> {
        status::CONDITIONS
            .get(claim)
            .filter(|it| !kinds.contains(&condition::TYPE.get(it)))
            .cloned()
            .collect()
    };
    match outcome {
        Ok(()) => json!({
            "capacity": {"storage": size},
            "allocatedResourceStatuses": {"storage": null},
            "conditions": without(&RESIZE_CONDITIONS),
        }),
        Err(error) => {
            let mut conditions = without(&[FAILED]);
            conditions.push(json!({"type": FAILED, "status": "True", "message": error.to_string()}).into());
            json!({"conditions": conditions})
        }
    }
}
