//! The node's step in the expansion of a claim: after the driver's resizer has grown the volume, the driver grows
//! the file system, and the claim gets its new capacity.

use xebec_apimachinery::quantity::Quantity;
use xebec_model::persistent_volume;

use super::CsiVolumes;
use super::driver_client::DriverCapability;
use super::publication::CsiPublication;
use crate::plugins::proto::csi::{CapacityRange, NodeExpandVolumeRequest};
use crate::pod::volumes::error::VolumeError;
use crate::pod::volumes::external::expansion::{is_pending, report};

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
        report(&self.client, claim, &request.volume, outcome).await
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
