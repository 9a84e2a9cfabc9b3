//! The controller service of the test driver.

use std::fs;

use tonic::{Request, Response, Status};
use xebec_node_rpc::csi::controller_server::Controller;
use xebec_node_rpc::csi::controller_service_capability::{Rpc, rpc};
use xebec_node_rpc::csi::identity_server::Identity;
use xebec_node_rpc::csi::plugin_capability::{Service, service};
use xebec_node_rpc::csi::*;

use super::{Answer, TestDriver};

const VOLUME_ID: &str = "disk-1";

#[tonic::async_trait]
impl Identity for TestDriver {
    async fn get_plugin_capabilities(
        &self,
        _: Request<GetPluginCapabilitiesRequest>,
    ) -> Answer<GetPluginCapabilitiesResponse> {
        let capability =
            |kind: service::Type| PluginCapability { service: Some(Service { r#type: kind.into() }) };
        let all = [service::Type::ControllerService, service::Type::VolumeAccessibilityConstraints];
        Ok(Response::new(GetPluginCapabilitiesResponse { capabilities: all.map(capability).into() }))
    }
}

#[tonic::async_trait]
impl Controller for TestDriver {
    async fn controller_get_capabilities(
        &self,
        _: Request<ControllerGetCapabilitiesRequest>,
    ) -> Answer<ControllerGetCapabilitiesResponse> {
        let capability =
            |kind: rpc::Type| ControllerServiceCapability { rpc: Some(Rpc { r#type: kind.into() }) };
        let all = [rpc::Type::CreateDeleteVolume, rpc::Type::PublishUnpublishVolume, rpc::Type::ExpandVolume];
        Ok(Response::new(ControllerGetCapabilitiesResponse { capabilities: all.map(capability).into() }))
    }

    async fn create_volume(&self, request: Request<CreateVolumeRequest>) -> Answer<CreateVolumeResponse> {
        let request = request.into_inner();
        // Real drivers are this careless too.
        let quote =
            |error: Status| Status::internal(format!("{} for {:?}", error.message(), request.secrets));
        self.enter("create").map_err(quote)?.created = request.clone();
        let volume = Volume {
            capacity_bytes: request.capacity_range.unwrap_or_default().required_bytes,
            volume_id: VOLUME_ID.into(),
            volume_context: request.parameters,
            accessible_topology: request.accessibility_requirements.unwrap_or_default().preferred,
        };
        Ok(Response::new(CreateVolumeResponse { volume: Some(volume) }))
    }

    async fn delete_volume(&self, request: Request<DeleteVolumeRequest>) -> Answer<DeleteVolumeResponse> {
        let state = self.enter("delete")?;
        let request = request.into_inner();
        assert_eq!((request.volume_id.as_str(), &request.secrets), (VOLUME_ID, &state.created.secrets));
        if self.data.exists() {
            fs::remove_dir_all(&self.data)?;
        }
        Ok(Response::new(DeleteVolumeResponse {}))
    }

    async fn controller_publish_volume(
        &self,
        request: Request<ControllerPublishVolumeRequest>,
    ) -> Answer<ControllerPublishVolumeResponse> {
        drop(self.enter("attach")?);
        let publish_context = [("attachedTo".to_owned(), request.into_inner().node_id)].into();
        Ok(Response::new(ControllerPublishVolumeResponse { publish_context }))
    }

    async fn controller_unpublish_volume(
        &self,
        _: Request<ControllerUnpublishVolumeRequest>,
    ) -> Answer<ControllerUnpublishVolumeResponse> {
        drop(self.enter("detach")?);
        Ok(Response::new(ControllerUnpublishVolumeResponse {}))
    }

    async fn controller_expand_volume(
        &self,
        request: Request<ControllerExpandVolumeRequest>,
    ) -> Answer<ControllerExpandVolumeResponse> {
        drop(self.enter("grow")?);
        let capacity_bytes = request.into_inner().capacity_range.unwrap_or_default().required_bytes;
        Ok(Response::new(ControllerExpandVolumeResponse { capacity_bytes, node_expansion_required: true }))
    }
}
